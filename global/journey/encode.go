package journey

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/internal/mesh"
	"github.com/periplus-mesh/periplus/internal/meshpb"
	"github.com/periplus-mesh/periplus/internal/translate"
)

// Encode writes the journey as the API has it.
func (j *Journey) Encode() *pb.Journey {
	out := &pb.Journey{Caller: j.From.Service, Identity: j.From.Identity, Request: j.Asked, Steps: j.Steps, Verdict: j.verdict()}
	for i := range j.Parts {
		out.Legs = append(out.Legs, j.Parts[i].Encode())
	}
	for _, e := range j.ordered() {
		out.Outcomes = append(out.Outcomes, &pb.Outcome{Kind: e.Kind, Status: uint32(e.Status), Share: j.Ends[e], Reason: e.Reason, Revision: e.Revision})
	}
	return out
}

// ordered are the ends, the most frequent first.
func (j *Journey) ordered() []End {
	return slices.SortedFunc(maps.Keys(j.Ends), func(a, b End) int { return cmp.Or(cmp.Compare(j.Ends[b], j.Ends[a]), cmp.Compare(a.Reason, b.Reason)) })
}

// Worst is the most frequent of the bad ends, and the share of all bad ends.
func (j *Journey) Worst() (worst End, share float64) {
	for _, e := range j.ordered() {
		if e.Bad() {
			worst, share = cmp.Or(worst, e), share+j.Ends[e]
		}
	}
	return worst, share
}

func (j *Journey) verdict() string {
	var sentences []string
	for _, e := range j.ordered() {
		switch all := j.Ends[e] > 1-Nothing; {
		case e.Kind == Delivered:
		case all && e.Status == 0:
			sentences = append(sentences, fmt.Sprintf("The connection is closed, because %s.", e.Reason))
		case e.Status == 0:
			sentences = append(sentences, fmt.Sprintf("%s of such connections are closed, because %s.", Percent(j.Ends[e]), e.Reason))
		case all:
			sentences = append(sentences, fmt.Sprintf("The request gets %d, because %s.", e.Status, e.Reason))
		default:
			sentences = append(sentences, fmt.Sprintf("%s of such requests get %d, because %s.", Percent(j.Ends[e]), e.Status, e.Reason))
		}
	}
	return cmp.Or(strings.Join(sentences, " "), "The request reaches the application.")
}

// Percent writes a share with three digits at most.
func Percent(share float64) string { return fmt.Sprintf("%.3g %%", 100*share) }

// Encode writes the part as the API has it.
func (p *Part) Encode() *pb.JourneyLeg {
	out := &pb.JourneyLeg{Service: p.To.Service.String(), Port: uint32(p.To.Port), Subset: p.To.Subset, Share: p.Share, Rules: p.Assignment.Rules}
	for i, level := range p.Assignment.Levels {
		l := &pb.ExplainedLevel{Priority: uint32(i), Share: p.Shares.Levels[i]}
		for j := range level {
			via := &level[j]
			e := &pb.ExplainedEndpoint{
				Name: via.Name, Cluster: string(via.Cluster), Address: via.Address.String(), Locality: meshpb.EncodeLocality(via.Locality),
				Health: meshpb.EncodeHealth(via.Health), Weight: via.Weight, Share: p.Shares.Endpoints[i][j], Reason: via.Reason, StandsFor: via.StandsFor,
			}
			if e.Answer, e.Capacity = p.at(via); e.Answer != "" {
				e.Reason = strings.ReplaceAll(e.Reason, " healthy of ", " running of ")
			}
			l.Endpoints = append(l.Endpoints, e)
		}
		out.Levels = append(out.Levels, l)
	}
	for _, d := range p.Assignment.Dropped {
		e := &pb.ExplainedEndpoint{
			Name: d.Name, Cluster: string(d.Cluster), Locality: meshpb.EncodeLocality(d.Locality),
			Health: meshpb.EncodeHealth(d.Health), Weight: d.Weight, Reason: d.Reason, StandsFor: d.Count,
		}
		if d.Address.IsValid() {
			e.Address = d.Address.String()
		}
		out.Dropped = append(out.Dropped, e)
	}
	return out
}

// at says what the request gets at an address in place of the application's answer, and how much the endpoints there can take.
func (p *Part) at(via *translate.Placed) (answer string, capacity float64) {
	reached, delivered := false, false
	for i, a := range p.Arrivals {
		if a.Via != via {
			continue
		}
		reached, capacity = true, capacity+a.Endpoint.Capacity()
		switch {
		case i >= len(p.Ends) || !p.Ends[i].Bad():
			delivered = true
		case p.Ends[i].Status == 0:
			answer = "closed"
		default:
			answer = strconv.Itoa(p.Ends[i].Status)
		}
	}
	switch {
	case !reached && via.Health == mesh.Healthy: // a gateway that does not know what it is asked for
		answer = "503"
	case delivered && answer != "":
		answer += " in part"
	}
	return answer, capacity
}
