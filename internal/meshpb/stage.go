package meshpb

import (
	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/internal/mesh"
)

func encodeStage(s *mesh.Stage) *pb.Stage {
	out := &pb.Stage{Proxies: s.Proxies, Rollout: s.Rollout}
	for _, p := range s.Policies {
		out.Policies = append(out.Policies, EncodePolicy(p))
	}
	for _, p := range s.Replaced {
		out.Replaced = append(out.Replaced, EncodePolicy(p))
	}
	for _, c := range s.Clusters {
		out.Clusters = append(out.Clusters, string(c))
	}
	return withRest(out, s.Rest)
}

func decodeStage(s *pb.Stage) *mesh.Stage {
	out := &mesh.Stage{Proxies: s.GetProxies(), Rollout: s.GetRollout(), Rest: rest(s)}
	for _, p := range s.GetPolicies() {
		out.Policies = append(out.Policies, decodePolicy(p))
	}
	for _, p := range s.GetReplaced() {
		out.Replaced = append(out.Replaced, decodePolicy(p))
	}
	for _, c := range s.GetClusters() {
		out.Clusters = append(out.Clusters, mesh.ClusterID(c))
	}
	return out
}
