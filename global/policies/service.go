package policies

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/global/forecast"
	"github.com/periplus-mesh/periplus/global/replica"
	"github.com/periplus-mesh/periplus/global/rollout"
	"github.com/periplus-mesh/periplus/internal/mesh"
	"github.com/periplus-mesh/periplus/internal/meshpb"
	"github.com/periplus-mesh/periplus/internal/policy"
)

// Operations of a revision.
const (
	apply  = "apply"
	remove = "delete"
	begin  = "rollout"
	halt   = "halt"
)

// attempts to commit against other writers before giving up.
const attempts = 10

// State is the replica's view of the mesh.
type State interface {
	Latest() (*mesh.Snapshot, <-chan struct{})
}

// Proposer orders a command. An error may leave it done or not; every command here may be proposed again.
type Proposer interface {
	Propose(context.Context, *pb.Command) (*pb.CommandResult, error)
}

// Config of the service. All fields but Lacking, Reports and Leads are needed.
type Config struct {
	State    State
	Proposer Proposer
	// Author names the operator of a call from its verified certificate, or refuses it.
	Author func(context.Context) (string, error)
	// Lacking names the controllers that do not know a kind of policies, or for "" those that cannot read what release 90dea64
	// does not know, as in the middle of an upgrade; nil: all know all.
	Lacking func(kind string) []string
	// Reports are the latest load reports; nil: there are none.
	Reports func() rollout.Reports
	// Leads tells whether this replica moves rollouts on; [Service.Run] needs it.
	Leads func() bool
	Log   *slog.Logger
}

// Service implements periplus.v1.PolicyService, AnalysisService and RolloutService.
type Service struct {
	c       Config
	watched atomic.Pointer[pb.Rollout] // as this replica saw it last
}

// New makes the service.
func New(c Config) *Service {
	if c.Lacking == nil {
		c.Lacking = func(string) []string { return nil }
	}
	if c.Reports == nil {
		c.Reports = func() rollout.Reports { return nil }
	}
	return &Service{c: c}
}

// errConflict says that somebody else committed first.
var errConflict = errors.New("somebody else changed the policies at the same time")

// ApplyPolicy applies every document of the request, or none.
func (s *Service) ApplyPolicy(ctx context.Context, r *connect.Request[pb.ApplyPolicyRequest]) (*connect.Response[pb.ApplyPolicyResponse], error) {
	author, err := s.c.Author(ctx)
	if err != nil {
		return nil, connect.NewError(connect.CodePermissionDenied, err)
	}
	parsed, skipped, err := read(r.Msg.GetFile(), r.Msg.GetNamespace(), r.Msg.GetDocuments())
	if err != nil {
		return nil, err
	}
	var change *change
	err = s.commit(ctx, r.Msg.GetDryRun(), func(snapshot *mesh.Snapshot) (*pb.CommandPart, error) {
		for _, p := range parsed {
			if err := unstaged(snapshot, mesh.PolicyKey(p.Kind, p.Namespace, p.Name)); err != nil && !r.Msg.GetDryRun() {
				return nil, err
			}
		}
		change, err = s.applied(snapshot, author, parsed)
		return change.part, err
	})
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(s.response(change, parsed, skipped, r.Msg.GetDryRun())), nil
}

func (s *Service) response(c *change, parsed []policy.Parsed, skipped []*policy.Fault, dryRun bool) *pb.ApplyPolicyResponse {
	out := &pb.ApplyPolicyResponse{Items: c.items, Warnings: c.warnings(parsed, skipped)}
	if dryRun {
		out.Impact = forecast.Impact(forecast.Observe(c.snapshot, s.c.Reports()), c.after())
	}
	return out
}

// applied computes the change that the documents make, or says which of them cannot be done.
func (s *Service) applied(snapshot *mesh.Snapshot, author string, parsed []policy.Parsed) (*change, error) {
	c := newChange(snapshot, author)
	for _, p := range parsed {
		next := &mesh.Policy{
			Kind: p.Kind, Namespace: p.Namespace, Name: p.Name, Clusters: p.Clusters, Author: author,
			Digest: digest(p.Source), Source: p.Source, Spec: p.Spec,
		}
		if err := s.admit(snapshot, next, p.Document); err != nil {
			return c, connect.NewError(connect.CodeInvalidArgument, err)
		}
		c.apply(next)
	}
	if refused, err := c.tried(); err != nil {
		at := slices.IndexFunc(parsed, func(p policy.Parsed) bool {
			return mesh.PolicyKey(p.Kind, p.Namespace, p.Name) == refused.Key()
		})
		return c, connect.NewError(connect.CodeInvalidArgument, parsed[at].Document.Fault("spec", "sidecars cannot follow it: "+err.Error(), "write what they can follow"))
	}
	c.cut()
	return c, nil
}

// admit checks what only the state can tell.
func (s *Service) admit(snapshot *mesh.Snapshot, p *mesh.Policy, d *policy.Document) error {
	if err := p.Validate(); err != nil {
		return d.Fault("spec", err.Error(), "correct it")
	}
	if old := s.c.Lacking(string(p.Kind)); len(old) > 0 {
		return d.Fault("kind", fmt.Sprintf("the controllers %s do not know the kind %s, and would drop the policy", strings.Join(old, ", "), p.Kind), "upgrade them first")
	}
	if !mesh.Released(p.Spec) {
		if old := s.c.Lacking(""); len(old) > 0 {
			return d.Fault("spec", fmt.Sprintf("the controllers %s cannot read the policy, and would end", strings.Join(old, ", ")), "upgrade them first")
		}
	}
	for _, id := range p.Clusters {
		if snapshot.Cluster(id) == nil {
			return d.Fault("metadata.annotations."+policy.ScopeAnnotation, fmt.Sprintf("cluster %q is not registered", id), "write a name that 'periplus cluster list' shows")
		}
	}
	return nil
}

// DeletePolicy deletes one policy; the history keeps it.
func (s *Service) DeletePolicy(ctx context.Context, r *connect.Request[pb.DeletePolicyRequest]) (*connect.Response[pb.DeletePolicyResponse], error) {
	author, err := s.c.Author(ctx)
	if err != nil {
		return nil, connect.NewError(connect.CodePermissionDenied, err)
	}
	kind, err := kindOf(r.Msg.GetKind())
	if err != nil {
		return nil, err
	}
	var c *change
	var missing error
	err = s.commit(ctx, false, func(snapshot *mesh.Snapshot) (*pb.CommandPart, error) {
		c, missing = newChange(snapshot, author), nil
		key := mesh.PolicyKey(kind, r.Msg.GetNamespace(), r.Msg.GetName())
		if err := unstaged(snapshot, key); err != nil {
			return nil, err
		}
		if object, ok := snapshot.Get(key); ok {
			c.remove(object.(*mesh.Policy))
			c.cut()
		} else {
			missing = connect.NewError(connect.CodeNotFound, fmt.Errorf("%s %s/%s does not exist", kind, r.Msg.GetNamespace(), r.Msg.GetName()))
		}
		return c.part, nil
	})
	if err == nil {
		err = missing
	}
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(&pb.DeletePolicyResponse{Revision: c.last.Revision}), nil
}

// commit computes a part from the latest state and proposes it, again if the state moved under it. A part that changes
// nothing is proposed as well, for its guards: this replica may be behind, and "unchanged" must be so.
func (s *Service) commit(ctx context.Context, dryRun bool, compute func(*mesh.Snapshot) (*pb.CommandPart, error)) error {
	for range attempts {
		snapshot, next := s.c.State.Latest()
		part, err := compute(snapshot)
		if err != nil || dryRun {
			return err
		}
		result, err := s.c.Proposer.Propose(ctx, &pb.Command{Parts: []*pb.CommandPart{part}})
		if errors.Is(err, replica.ErrRefused) {
			return connect.NewError(connect.CodeInvalidArgument, fmt.Errorf("policy: %w; apply fewer documents at a time", err))
		}
		if err != nil {
			return connect.NewError(connect.CodeUnavailable, fmt.Errorf("policy: %w; apply it again", err))
		}
		if applied := result.GetApplied(); len(applied) == 1 && applied[0] {
			if len(part.GetUpserts()) > 0 {
				s.c.Log.Info("policies changed", "revision", result.GetIndex(), "objects", len(part.GetUpserts()))
			}
			return nil
		}
		select { // this replica may lag behind the winner
		case <-next:
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return connect.NewError(connect.CodeDeadlineExceeded, ctx.Err())
		}
	}
	return connect.NewError(connect.CodeAborted, fmt.Errorf("policy: %w; nothing was changed; apply it again", errConflict))
}

func kindOf(name string) (mesh.PolicyKind, error) {
	if kind, ok := mesh.ParsePolicyKind(name); ok {
		return kind, nil
	}
	return "", connect.NewError(connect.CodeInvalidArgument, fmt.Errorf("kind %q: want one of %s", name, strings.Join(policy.Kinds(), ", ")))
}

// GetPolicies lists the policies in force that match what is set of kind, namespace, name.
func (s *Service) GetPolicies(_ context.Context, r *connect.Request[pb.GetPoliciesRequest]) (*connect.Response[pb.GetPoliciesResponse], error) {
	matches, err := filter(r.Msg)
	if err != nil {
		return nil, err
	}
	snapshot, _ := s.c.State.Latest()
	out := new(pb.GetPoliciesResponse)
	for _, object := range snapshot.Scan(string(mesh.KindPolicy) + "/") {
		if p := object.(*mesh.Policy); matches(p.Kind, p.Namespace, p.Name) {
			out.Items = append(out.Items, meshpb.EncodePolicy(p))
		}
	}
	return connect.NewResponse(out), nil
}

// selector is what requests select policies by.
type selector interface {
	GetKind() string
	GetNamespace() string
	GetName() string
}

func filter(r selector) (func(mesh.PolicyKind, string, string) bool, error) {
	var kind mesh.PolicyKind
	if r.GetKind() != "" {
		var err error
		if kind, err = kindOf(r.GetKind()); err != nil {
			return nil, err
		}
	}
	return func(k mesh.PolicyKind, namespace, name string) bool {
		return (kind == "" || k == kind) && (r.GetNamespace() == "" || namespace == r.GetNamespace()) && (r.GetName() == "" || name == r.GetName())
	}, nil
}
