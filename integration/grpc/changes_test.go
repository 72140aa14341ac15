package grpc

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	testpb "google.golang.org/grpc/interop/grpc_testing"

	"github.com/periplus-mesh/periplus/integration/harness"
	"github.com/periplus-mesh/periplus/integration/plane"
)

// startPlain starts a client of a control plane without identities, and a server that it knows as catalog.shop.
func startPlain(t *testing.T, server testpb.TestServiceServer) (*plane.Plane, *client) {
	address := serveTest(t, server)
	p := plane.Start(t, `cluster a n1
service catalog.shop a http:80:grpc exported
endpoint catalog.shop a e1 `+address+` n1 eu/1
client grpc-direct a n1 eu/1 shop`)
	bootstrap := filepath.Join(t.TempDir(), "bootstrap.json")
	text := fmt.Sprintf(`{"xds_servers":[{"server_uri":%q,"channel_creds":[{"type":"insecure"}],"server_features":["xds_v3"]}],"node":{"id":"grpc~a~x"}}`, p.Address)
	if err := os.WriteFile(bootstrap, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	c := startClient(t, "client-plain", bootstrap)
	harness.Eventually(t, 10*time.Second, "the first call", c.answered("catalog.shop", 1, "one"))
	return p, c
}

// One change moves all calls to a new subset and takes the old one away, again and again. grpc-go itself fails a call that
// picks its cluster in the moment between two lines of its code (clientconn.go, updateResolverStateAndUnlock), whatever
// the server does; those do not count.
func TestSubsetsChange(t *testing.T) {
	p, c := startPlain(t, &testServer{name: "one"})
	stop, ended := make(chan struct{}), make(chan outcome)
	go func() {
		sum := outcome{Answers: map[string]int{}, Errors: map[string]int{}}
		defer func() { ended <- sum }()
		for {
			select {
			case <-stop:
				return
			default:
			}
			out, err := c.call("catalog.shop", 200)
			if err != nil {
				sum.Errors[err.Error()]++
				return
			}
			sum.Answers["one"] += out.Answers["one"]
			for text, n := range out.Errors {
				if !strings.Contains(text, "unknown cluster selected for RPC") {
					sum.Errors[text] += n
				}
			}
		}
	}()
	for i := range 30 {
		p.Add(strings.ReplaceAll(`policy DestinationRule shop r {"Host":{"Namespace":"shop","Name":"catalog"},"Subsets":[{"Name":"SUBSET"}]}
policy VirtualService shop r {"Hosts":[{"Namespace":"shop","Name":"catalog"}],"HTTP":[{"Destinations":[{"Host":{"Namespace":"shop","Name":"catalog"},"Subset":"SUBSET"}],"Retries":{"Attempts":0}}]}`,
			"SUBSET", fmt.Sprint("v", i)))
		time.Sleep(100 * time.Millisecond)
	}
	close(stop)
	if sum := <-ended; sum.failed() > 0 || sum.Answers["one"] < 1000 {
		t.Errorf("%d calls were answered, and failed: %v", sum.Answers["one"], sum.Errors)
	}
	if n := strings.Count(c.Log(), `"ClusterResource" has been removed`); n > 10 {
		t.Errorf("%d times a cluster was taken from a client that still asked for it", n)
	}
}

// crowd answers once as many calls are open as it waits for.
type crowd struct {
	testServer
	mu    sync.Mutex
	first bool // was there
	want  int
	full  chan struct{}
}

func (s *crowd) UnaryCall(ctx context.Context, r *testpb.SimpleRequest) (*testpb.SimpleResponse, error) {
	s.mu.Lock()
	first := !s.first
	s.first = true
	if !first {
		if s.want--; s.want == 0 {
			close(s.full)
		}
	}
	s.mu.Unlock()
	if !first {
		select {
		case <-s.full:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return s.testServer.UnaryCall(ctx, r)
}

// Without a limit in its cluster a gRPC client has 1024 calls open at most.
func TestManyCallsAtOnce(t *testing.T) {
	const calls = 1200
	_, c := startPlain(t, &crowd{testServer: testServer{name: "one"}, want: calls, full: make(chan struct{})})
	out, err := c.order("catalog.shop", calls, url.Values{"together": {""}})
	if err != nil || out.Answers["one"] != calls {
		t.Errorf("%d of %d calls were answered: %v %v", out.Answers["one"], calls, out.Errors, err)
	}
}
