package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"connectrpc.com/connect"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/api/periplus/v1/periplusv1connect"
	"github.com/periplus-mesh/periplus/global/history"
	"github.com/periplus-mesh/periplus/global/survey"
	"github.com/periplus-mesh/periplus/internal/mesh"
)

const (
	// statusEvery is the longest that a watcher waits: it sees by it that the replica lives.
	statusEvery = 2 * time.Second
	// passedFor is how long people are told what has passed.
	passedFor = 30 * time.Minute
)

// GetStatus implements StatusService.
func (s *server) GetStatus(_ context.Context, request *connect.Request[pb.GetStatusRequest]) (*connect.Response[pb.MeshStatus], error) {
	service, err := serviceAsked(request.Msg.GetService())
	if err != nil {
		return nil, err
	}
	now := time.Now()
	if at := request.Msg.GetAtMs(); at > 0 && at < now.Add(-history.Step).UnixMilli() {
		if now.Sub(time.UnixMilli(at)) > history.Kept {
			return nil, invalid(fmt.Errorf("at_ms: the history goes back %v", history.Kept))
		}
		return connect.NewResponse(s.statusThen(time.UnixMilli(at), service)), nil
	}
	look, err := s.looked(s.Survey.Latest.Latest())
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(s.status(look, service)), nil
}

// serviceAsked is the name as the survey has it; "": all.
func serviceAsked(text string) (string, error) {
	if text == "" {
		return "", nil
	}
	name, err := mesh.ParseServiceName(text)
	if err != nil {
		return "", invalid(err)
	}
	return name.String(), nil
}

func (s *server) looked(look *survey.Look) (*survey.Look, error) {
	if look.At.IsZero() {
		return nil, connect.NewError(connect.CodeUnavailable, fmt.Errorf("controller %q has started and has not looked at the mesh yet: try again", s.ID))
	}
	return look, nil
}

// WatchStatus implements StatusService.
func (s *server) WatchStatus(ctx context.Context, request *connect.Request[pb.GetStatusRequest], stream *connect.ServerStream[pb.MeshStatus]) error {
	if request.Msg.GetAtMs() != 0 {
		return invalid(errors.New("at_ms: a watch is of now; ask GetStatus for an earlier moment"))
	}
	service, err := serviceAsked(request.Msg.GetService())
	if err != nil {
		return err
	}
	if !s.awaitState(ctx) {
		return s.incomplete()
	}
	var sent time.Time
	last := ""
	for {
		look, next := s.Survey.Latest.Get()
		if !look.At.IsZero() {
			if key := troublesOf(look); key != last || look.At.Sub(sent) >= statusEvery {
				if err := stream.Send(s.status(look, service)); err != nil {
					return err
				}
				sent, last = look.At, key
			}
		}
		select {
		case <-next:
		case <-ctx.Done():
			return nil
		}
	}
}

// lasting takes the deadline for reading a request off the connection: for HTTP/1 it would end the answer too.
func lasting(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == periplusv1connect.StatusServiceWatchStatusProcedure {
			_ = http.NewResponseController(w).SetReadDeadline(time.Time{}) // HTTP/2 has none to take off
		}
		next.ServeHTTP(w, r)
	})
}

// troublesOf changes when the sentences do.
func troublesOf(look *survey.Look) (key string) {
	for _, f := range look.Found {
		key += f.ID + f.What + "\n"
	}
	return key
}

func (s *server) status(look *survey.Look, service string) *pb.MeshStatus {
	out := survey.Status(look, service)
	if name, err := mesh.ParseServiceName(service); err == nil {
		capacities := s.latest().Capacities(name)
		for _, r := range out.Regions {
			r.Capacity = capacities[r.Name]
		}
	}
	out.Replica, out.StateAgeMs = s.ID, age(s.Replicas.LeaderHeard(), time.Now())
	out.Passed = s.Survey.Journal.Passed(look.At.Add(-passedFor), look.At)
	return out
}

// statusThen is what is remembered of a moment: its troubles and its traffic. What each region had then is not.
func (s *server) statusThen(at time.Time, service string) *pb.MeshStatus {
	out := survey.StatusThen(s.Survey, at, service)
	out.Replica, out.StateAgeMs = s.ID, age(s.Replicas.LeaderHeard(), time.Now())
	out.Passed = s.Survey.Journal.Passed(at.Add(-passedFor), at)
	return out
}
