package policies

import (
	"context"

	"connectrpc.com/connect"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/internal/mesh"
	"github.com/periplus-mesh/periplus/internal/meshpb"
)

// What is kept of the history. Without a bound, a pipeline that applies its policies with each build would grow every
// controller for ever.
const (
	maxRevisions     = 10_000   // entries: who changed what, when
	maxDocuments     = 10       // of one policy, the newest
	maxDocumentBytes = 16 << 20 // of all policies together
	maxCut           = 2_000    // entries in one change, so that the command stays small
)

// What one answer holds of the history: entries by default and at most, and the bytes of documents after which it ends.
const (
	defaultHistory  = 100
	maxHistory      = 500
	maxHistoryBytes = 8 << 20
)

// cut adds to the command what keeps the history within its bounds: old entries lose their document, then go. The chain
// still holds, because it links digests and not documents.
func (c *change) cut() {
	type policy struct {
		kind            mesh.PolicyKind
		namespace, name string
	}
	documents, bytes, entries, cuts := map[policy]int{}, 0, 0, 0
	for r := range newestFirst(c.snapshot, c.revisions) {
		if cuts >= maxCut {
			return
		}
		if entries++; entries > maxRevisions {
			c.part.Deletes = append(c.part.Deletes, string(r.Key()))
			cuts++
			continue
		}
		if len(r.Source) == 0 {
			continue
		}
		of := policy{r.Kind, r.Namespace, r.Name}
		documents[of]++
		if bytes += len(r.Source); documents[of] <= maxDocuments && bytes <= maxDocumentBytes || r.Revision > head(c.snapshot).Revision {
			continue
		}
		without := *r
		without.Source = nil
		c.part.Upserts = append(c.part.Upserts, meshpb.Encode(&without))
		cuts++
	}
}

// newestFirst yields the revisions of a change and then those that there are.
func newestFirst(s *mesh.Snapshot, added []*mesh.PolicyRevision) func(func(*mesh.PolicyRevision) bool) {
	return func(yield func(*mesh.PolicyRevision) bool) {
		for i := len(added) - 1; i >= 0; i-- {
			if !yield(added[i]) {
				return
			}
		}
		for number := head(s).Revision; number > 0; number-- {
			object, ok := s.Get(mesh.PolicyRevisionKey(number))
			if !ok || !yield(object.(*mesh.PolicyRevision)) {
				return // what was cut away is all before this
			}
		}
	}
}

// PolicyHistory lists revisions, newest first.
func (s *Service) PolicyHistory(_ context.Context, r *connect.Request[pb.PolicyHistoryRequest]) (*connect.Response[pb.PolicyHistoryResponse], error) {
	matches, err := filter(r.Msg)
	if err != nil {
		return nil, err
	}
	limit := min(int(r.Msg.GetLimit()), maxHistory)
	if limit == 0 {
		limit = defaultHistory
	}
	snapshot, _ := s.c.State.Latest()
	out, bytes := new(pb.PolicyHistoryResponse), 0
	for revision := range newestFirst(snapshot, nil) {
		if len(out.Items) >= limit || bytes >= maxHistoryBytes {
			break
		}
		if upTo := r.Msg.GetUpTo(); (upTo == 0 || revision.Revision <= upTo) && matches(revision.Kind, revision.Namespace, revision.Name) {
			out.Items = append(out.Items, meshpb.EncodePolicyRevision(revision))
			bytes += len(revision.Source)
		}
	}
	return connect.NewResponse(out), nil
}
