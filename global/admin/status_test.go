package admin

import (
	"context"
	"net/http/httptest"
	"testing"
	"time"

	"connectrpc.com/connect"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/api/periplus/v1/periplusv1connect"
	"github.com/periplus-mesh/periplus/global/observe"
	"github.com/periplus-mesh/periplus/global/survey"
	"github.com/periplus-mesh/periplus/internal/mesh"
)

// surveyed serves the API of a mesh with one cluster, which is looked at; as browsers have it, over HTTP/1.
func surveyed(t *testing.T) *httptest.Server {
	s, r := newServer(true, west(mesh.ClusterActive))
	s.ID = "a"
	s.Board = observe.NewBoard("a", observe.Place{})
	s.Policies = periplusv1connect.UnimplementedPolicyServiceHandler{}
	s.Rollouts = periplusv1connect.UnimplementedRolloutServiceHandler{}
	s.Analysis = periplusv1connect.UnimplementedAnalysisServiceHandler{}
	s.Survey = survey.New(survey.Config{ID: "a", Store: s.Store, Board: s.Board, Replicas: r})
	s.Store.MarkReady()
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- s.Survey.Run(ctx) }()
	web := httptest.NewUnstartedServer(s.dashboard(s.services()))
	web.Config.ReadTimeout = 500 * time.Millisecond
	web.Start()
	t.Cleanup(func() {
		stop()
		web.CloseClientConnections()
		web.Close()
		<-done
	})
	return web
}

// A page that watches is told for as long as it is open, beyond the time that a request may take.
func TestWatchStatus(t *testing.T) {
	web := surveyed(t)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	stream, err := periplusv1connect.NewStatusServiceClient(web.Client(), web.URL).WatchStatus(ctx, connect.NewRequest(new(pb.GetStatusRequest)))
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Close()
	for range 3 {
		if !stream.Receive() {
			t.Fatal(stream.Err())
		}
		if s := stream.Msg(); s.GetReplica() != "a" || len(s.GetTroubles()) == 0 || s.GetTroubles()[0].GetKind() != "no_leader" {
			t.Errorf("%v", s)
		}
	}
}

func TestHistoryIsReadAndChecked(t *testing.T) {
	web := surveyed(t)
	status := periplusv1connect.NewStatusServiceClient(web.Client(), web.URL)
	history := periplusv1connect.NewHistoryServiceClient(web.Client(), web.URL)
	if _, err := history.ListEvents(t.Context(), connect.NewRequest(new(pb.ListEventsRequest))); err != nil {
		t.Error(err)
	}
	series, err := history.GetSeries(t.Context(), connect.NewRequest(&pb.GetSeriesRequest{Service: "catalog.shop"}))
	if err != nil || series.Msg.GetStepMs() != 10_000 {
		t.Errorf("%v, %v", series, err)
	}
	yesterday := time.Now().Add(-25 * time.Hour).UnixMilli()
	for what, err := range map[string]error{
		"a moment that is forgotten": second(status.GetStatus(t.Context(), connect.NewRequest(&pb.GetStatusRequest{AtMs: yesterday}))),
		"no service's name":          second(status.GetStatus(t.Context(), connect.NewRequest(&pb.GetStatusRequest{Service: "<b>"}))),
		"a span that runs backwards": second(history.ListEvents(t.Context(), connect.NewRequest(&pb.ListEventsRequest{FromMs: 2, ToMs: 1}))),
		"a span of years":            second(history.GetSeries(t.Context(), connect.NewRequest(&pb.GetSeriesRequest{FromMs: 1}))),
	} {
		if connect.CodeOf(err) != connect.CodeInvalidArgument {
			t.Errorf("%s: %v", what, err)
		}
	}
}

func second[T any](_ T, err error) error { return err }
