package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"connectrpc.com/connect"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/global/replica"
)

// ListMembers implements MeshService.
func (s *server) ListMembers(context.Context, *connect.Request[pb.ListMembersRequest]) (*connect.Response[pb.ListMembersResponse], error) {
	return connect.NewResponse(&pb.ListMembersResponse{Items: s.members(time.Now())}), nil
}

func (s *server) members(now time.Time) (out []*pb.MemberStatus) {
	leader := s.Replicas.Leader()
	for _, m := range s.Replicas.Members() {
		place := s.Board.Place(m.ID)
		status := &pb.MemberStatus{
			Id: m.ID, Address: m.Address.Raft, Role: "follower", Voter: m.Voter, AppliedIndex: s.Replicas.Applied(),
			Region: place.Region, Dashboard: place.Dashboard,
		}
		if m.ID != s.ID {
			age, applied, ok := s.Board.Replica(m.ID, now)
			status.AppliedIndex, status.AgeMs = applied, age.Milliseconds()
			if !ok {
				status.AgeMs = -1
			}
			if !ok || age > 5*time.Second {
				status.Role = "unknown"
			}
		}
		if m.ID == leader {
			status.Role = "leader"
		}
		out = append(out, status)
	}
	return out
}

// AddMember implements MeshService. A member of the same id and address stays as it is.
func (s *server) AddMember(ctx context.Context, request *connect.Request[pb.AddMemberRequest]) (*connect.Response[pb.AddMemberResponse], error) {
	address, err := replica.ParseAddress(request.Msg.GetAddress())
	if err != nil {
		return nil, invalid(err)
	}
	m := replica.Member{ID: request.Msg.GetId(), Address: address, Voter: request.Msg.GetVoter()}
	if err := s.Replicas.Join(ctx, m); err != nil {
		return nil, asError(err)
	}
	return connect.NewResponse(&pb.AddMemberResponse{}), nil
}

// RemoveMember implements MeshService.
func (s *server) RemoveMember(ctx context.Context, request *connect.Request[pb.RemoveMemberRequest]) (*connect.Response[pb.RemoveMemberResponse], error) {
	id, members := request.Msg.GetId(), s.Replicas.Members()
	if !slices.ContainsFunc(members, func(m replica.Member) bool { return m.ID == id }) {
		return nil, connect.NewError(connect.CodeNotFound, fmt.Errorf("replica %q is not a member", id))
	}
	if len(members) == 1 {
		return nil, connect.NewError(connect.CodeFailedPrecondition, errors.New("it is the last replica"))
	}
	if err := s.Replicas.Leave(ctx, id); err != nil {
		return nil, asError(err)
	}
	return connect.NewResponse(&pb.RemoveMemberResponse{}), nil
}
