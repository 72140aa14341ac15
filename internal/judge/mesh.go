package judge

import (
	"slices"
	"strings"
	"time"
)

// Mesh is what is known at a moment. Rates are per second, over the last seconds.
type Mesh struct {
	Now      time.Time
	Clusters []Cluster
	Services []Service
	Flows    []Flow
	Refusals []Refusal
	Plane    Plane
	// Changes are those of the last minutes, the oldest first.
	Changes []Change
	// Open says since when each earlier finding has lasted, by its ID.
	Open map[string]time.Time
}

// Cluster is a registered cluster.
type Cluster struct {
	ID, Region string
	Drained    bool
	// Heard: its agent was heard at all. Silence is for how long it has not been heard, once its stream has ended or a report is overdue.
	Heard   bool
	Silence time.Duration
	// Gateways that work, and how many there should be: those that were there, or one where others need one.
	Gateways, WantGateways int
	// Refusing is how many proxies refuse their newest configuration, and Refused what the first of them says.
	Refusing int
	Refused  string
	// CredentialEnds is zero if that is not known.
	CredentialEnds time.Time
}

// Service is a service of the mesh and what each region has of it.
type Service struct {
	Name string // catalog.shop
	In   []Presence
}

// Presence is a service in a region that has it, or had it lately.
type Presence struct {
	Region string
	// Healthy endpoints, and how many there should be.
	Healthy, Want int
	// Drained: every cluster of the region that has the service is drained.
	Drained bool
}

// Flow is the requests to a service from one region to another.
type Flow struct {
	Service, From string
	To            string // "": nobody was reached
	Callers       []string
	Requests      float64
	// Failed by reason: no_endpoint, full, unreachable, timeout, answered (by the service itself), "" (not told).
	Failed map[string]float64
	// Slower than usual for requests from there, typically; 0 if the usual is not known.
	Slower time.Duration
}

func (f *Flow) failed() (sum float64) {
	for _, n := range f.Failed {
		sum += n
	}
	return sum
}

// Refusal is what the mesh itself turned away.
type Refusal struct {
	Service, From string
	Reason        string // denied, no_route
	Policy        string // "": none allows it
	Caller        string // storefront.shop; "": unknown
	Requests      float64
}

// Plane is the controllers, as one of them sees it.
type Plane struct {
	// Leaderless is for how long no leader has been heard; 0: there is one.
	Leaderless time.Duration
	// Members of the group that vote, and those of them that are not heard.
	Members int
	Lost    []string
}

// Change is something that somebody or something did.
type Change struct {
	At time.Time
	// By people, workloads or the mesh; Author is who, of people.
	By, Author, Kind, Text string
	Revision               uint64 // of the policies; 0: none
	// Touches are services, clusters, regions, and ".namespace" for all services of a namespace; "." is everything.
	Touches []string
	// Cause: it can be why something else goes wrong; the loss of an endpoint is a part of the trouble.
	Cause bool
}

// touches tells whether c is about what f is about. A change of services explains nothing of whole regions.
func (c *Change) touches(f *Finding) bool {
	return slices.ContainsFunc(c.Touches, func(t string) bool {
		switch {
		case t == ".":
			return true
		case strings.Contains(t, "."):
			return t == f.Service || t == f.Because || t[0] == '.' && strings.HasSuffix(f.Service, t)
		}
		return !c.ofServices() && (t == f.Region || t == f.Cluster)
	})
}

func (c *Change) ofServices() bool {
	return slices.ContainsFunc(c.Touches, func(t string) bool { return strings.Contains(t, ".") })
}
