package policy

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"golang.org/x/tools/txtar"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/api/periplus/v1/periplusv1connect"
	"github.com/periplus-mesh/periplus/global/policies"
	"github.com/periplus-mesh/periplus/internal/cli"
	"github.com/periplus-mesh/periplus/internal/mesh"
	"github.com/periplus-mesh/periplus/internal/meshpb"
	"github.com/periplus-mesh/periplus/internal/policy"
)

// memory is the ordered state of a controller that nobody else writes to.
type memory struct {
	mesh.Store
	index uint64
}

func (m *memory) Propose(_ context.Context, c *pb.Command) (*pb.CommandResult, error) {
	m.index++
	result := &pb.CommandResult{Index: m.index}
	for _, part := range c.GetParts() {
		var d mesh.Delta
		for _, o := range part.GetUpserts() {
			object, err := meshpb.Decode(o)
			if err != nil {
				return nil, err
			}
			d.Upserts = append(d.Upserts, object)
		}
		for _, key := range part.GetDeletes() {
			d.Deletes = append(d.Deletes, mesh.Key(key))
		}
		m.Update(d)
		result.Applied = append(result.Applied, true)
	}
	return result, nil
}

// controller serves the real policy API of a mesh with the clusters that the samples name.
func controller(t *testing.T) *cli.Client {
	t.Helper()
	state := new(memory)
	for _, id := range []mesh.ClusterID{"eu-west", "us-east"} {
		state.Update(mesh.Delta{Upserts: []mesh.Object{&mesh.Cluster{ID: id}}})
	}
	_, handler := periplusv1connect.NewPolicyServiceHandler(policies.New(policies.Config{
		State: state, Proposer: state, Log: slog.New(slog.DiscardHandler),
		Author: func(context.Context) (string, error) { return "spiffe://periplus.global/operator/alice", nil },
	}))
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return cli.NewClient(server.Client(), server.URL)
}

func applyTexts(t *testing.T, client *cli.Client, texts map[string]string) (items []*pb.AppliedPolicy, warnings string, err error) {
	t.Helper()
	dir := t.TempDir()
	for name, text := range texts {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	from := files{names: []string{dir}}
	var said bytes.Buffer
	documents, err := from.documents(nil, &said)
	if err != nil {
		return nil, said.String(), err
	}
	all, err := requests(documents)
	if err != nil {
		return nil, said.String(), err
	}
	items, err = sendEach(t.Context(), client.Policies, all, false, &said)
	return items, strings.ReplaceAll(said.String(), dir+"/", ""), err
}

func inForce(t *testing.T, client *cli.Client) []*pb.Policy {
	t.Helper()
	response, err := client.Policies.GetPolicies(t.Context(), connect.NewRequest(&pb.GetPoliciesRequest{}))
	if err != nil {
		t.Fatal(err)
	}
	return response.Msg.GetItems()
}

// meaning is what must be the same after policies were saved and applied again.
func meaning(items []*pb.Policy) string {
	var b strings.Builder
	for _, p := range items {
		fmt.Fprintln(&b, p.GetKind(), p.GetNamespace(), p.GetName(), p.GetClusters(), p.GetDigest(), string(p.GetSpec()))
	}
	return b.String()
}

// What is printed of the policies in force, in each form, brings all of them back after they were deleted.
func TestSavedPoliciesComeBack(t *testing.T) {
	samples, err := filepath.Glob("../../../../internal/policy/testdata/*.txtar")
	if err != nil || len(samples) == 0 {
		t.Fatal("no samples", err)
	}
	forms := map[string]func(io.Writer, []*pb.Policy) error{
		"export":      writeDocuments,
		"get -o yaml": func(w io.Writer, items []*pb.Policy) error { return printPolicies(w, "yaml", items) },
		"get -o json": func(w io.Writer, items []*pb.Policy) error { return printPolicies(w, "json", items) },
	}
	seen := 0
	for _, sample := range samples {
		archive, err := txtar.ParseFile(sample)
		if err != nil {
			t.Fatal(err)
		}
		if archive.Files[1].Name != "specs.json" {
			continue
		}
		seen++
		client := controller(t)
		if _, _, err := applyTexts(t, client, map[string]string{"input.yaml": string(archive.Files[0].Data)}); err != nil {
			t.Fatalf("%s: %v", sample, err)
		}
		before := inForce(t, client)
		for form, write := range forms {
			var saved bytes.Buffer
			if err := write(&saved, before); err != nil {
				t.Fatal(err)
			}
			for _, p := range inForce(t, client) {
				if _, err := client.Policies.DeletePolicy(t.Context(), connect.NewRequest(&pb.DeletePolicyRequest{Kind: p.GetKind(), Namespace: p.GetNamespace(), Name: p.GetName()})); err != nil {
					t.Fatal(err)
				}
			}
			if _, _, err := applyTexts(t, client, map[string]string{"saved.yaml": saved.String()}); err != nil {
				t.Fatalf("%s: %s: %v\n%s", sample, form, err, saved.String())
			}
			if was, is := meaning(before), meaning(inForce(t, client)); was != is {
				t.Errorf("%s: %s: before\n%safter\n%s", sample, form, was, is)
			}
		}
	}
	if seen < 8 {
		t.Errorf("%d samples are accepted: the test looks at little", seen)
	}
}

func rule(name, spec string) string {
	return "apiVersion: networking.istio.io/v1\nkind: DestinationRule\nmetadata: {name: " + name + ", namespace: shop}\nspec:\n  " + spec + "\n"
}

// A copy of a whole mesh is larger than one request, and is applied all the same.
func TestMoreThanOneRequestTakes(t *testing.T) {
	client := controller(t)
	var all strings.Builder
	for i := range 1200 {
		all.WriteString(rule(fmt.Sprintf("rule-%d", i), "host: catalog") + "---\n")
	}
	items, _, err := applyTexts(t, client, map[string]string{"all.yaml": all.String()})
	if err != nil || len(items) != 1200 || len(inForce(t, client)) != 1200 {
		t.Errorf("%d applied: %v", len(items), err)
	}
	_, _, err = applyTexts(t, client, map[string]string{"long.yaml": rule("long", "host: catalog # "+strings.Repeat("x", maxBytes))})
	if err == nil || !strings.Contains(err.Error(), "long.yaml:1: document: has ") {
		t.Errorf("a document that is too long: %v", err)
	}
}

// The controller sees one text; the user reads the places in the files.
func TestAnswersNameTheFilesOfTheUser(t *testing.T) {
	client := controller(t)
	_, _, err := applyTexts(t, client, map[string]string{
		"a.yaml": "# comment\n\n" + rule("a", "host: catalog"),
		"b.json": `{"apiVersion": "v1", "kind": "List", "items": [` + "\n" + `{"apiVersion": "networking.istio.io/v1", "kind": "DestinationRule",` +
			"\n" + `"metadata": {"name": "b", "namespace": "shop"}, "spec": {"host": "catalog",` + "\n\n" + `"trafficPolicy": {"loadBalancer": {"simple": "SOMETIMES"}}}}]}`,
		"c.yaml": "---\n" + rule("c", "host: catalog") + "---\n" + rule("d", "hots: catalog"),
	})
	var remote *connect.Error
	if !errors.As(err, &remote) || remote.Code() != connect.CodeInvalidArgument {
		t.Fatalf("error %v", err)
	}
	for _, want := range []string{"b.json:5: spec.trafficPolicy.loadBalancer.simple: ", "c.yaml:12: spec.hots: unknown field (write host)"} {
		if !strings.Contains(remote.Message(), want) {
			t.Errorf("no %q in\n%s", want, remote.Message())
		}
	}
	_, _, err = applyTexts(t, client, map[string]string{"a.yaml": rule("a", "host: catalog"), "b.yaml": "\n" + rule("a", "host: inventory")})
	if err == nil || !strings.Contains(err.Error(), "b.yaml:4: metadata.name: DestinationRule shop/a stands in ") {
		t.Errorf("a policy that two files have: %v", err)
	}
	if now := inForce(t, client); len(now) != 0 {
		t.Errorf("%d policies of refused files are in force", len(now))
	}
}

func TestWarningsHaveAFormThatStays(t *testing.T) {
	documents, _, err := policy.Input{File: "rule.yaml", Data: []byte("\n" + rule("a", "host: catalog"))}.Documents()
	if err != nil {
		t.Fatal(err)
	}
	all, err := requests(documents)
	if err != nil {
		t.Fatal(err)
	}
	findings := []*pb.Finding{
		{Code: "HostNotFound", Kind: "DestinationRule", Namespace: "shop", Name: "a", File: "rule.yaml", Line: 5, Field: "spec.host", Message: "No cluster has it."},
		{Code: "RouteHidden", Kind: "VirtualService", Namespace: "shop", Name: "b", Field: "spec.http[1]", Message: "Never used."},
	}
	var said strings.Builder
	all[0].warn(&said, findings)
	const want = "Warning: rule.yaml:6: spec.host: No cluster has it. [HostNotFound]\nWarning: virtualservice shop/b: spec.http[1]: Never used. [RouteHidden]\n"
	if said.String() != want {
		t.Errorf("got\n%swant\n%s", said.String(), want)
	}
}

func TestFilesAreNamedAsForKubectl(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"a.yaml", "b.yml", "c.json", "notes.txt", "deep/d.yaml", "deep/..data/d.yaml"} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		from files
		want string // names, or a part of the error
	}{
		{files{names: []string{dir}}, "a.yaml b.yml c.json"},
		{files{names: []string{dir}, recursive: true}, "a.yaml b.yml c.json deep/d.yaml"},
		{files{names: []string{dir + "/*.y*ml", "-"}}, "a.yaml b.yml -"},
		{files{names: []string{dir + "/notes.txt", dir + "/a.yaml"}}, "notes.txt a.yaml"},
		{files{names: []string{dir + "/*.toml"}}, "no file has such a name"},
		{files{names: []string{dir + "/none.yaml"}}, "no such file"},
		{files{names: []string{"https://example.org/a.yaml"}}, "curl -fsSL https://example.org/a.yaml"},
	} {
		found, err := c.from.expand()
		got := strings.ReplaceAll(strings.Join(found, " "), dir+"/", "")
		if err != nil {
			got = err.Error()
		}
		if got != c.want && (err == nil || !strings.Contains(got, c.want)) {
			t.Errorf("%v: got %q, want %q", c.from.names, got, c.want)
		}
	}
}

// The names that kubectl knows.
func TestKindsAreKnownByTheirNames(t *testing.T) {
	for typed, want := range map[string]string{
		"ap": "AuthorizationPolicy", "authorizationpolicies": "AuthorizationPolicy", "AuthorizationPolicy": "AuthorizationPolicy",
		"vs": "VirtualService", "virtualservices.networking.istio.io": "VirtualService", "DR": "DestinationRule", "destinationrule": "DestinationRule",
		"pod": "pod",
	} {
		if got := kindOf(typed); got != want {
			t.Errorf("%s: got %s, want %s", typed, got, want)
		}
	}
}

func TestPoliciesAreSelectedByWhatCommandsPrint(t *testing.T) {
	for args, want := range map[string]string{
		"": "/pay/", "vs": "VirtualService/pay/", "vs catalog": "VirtualService/pay/catalog", "dr/catalog": "DestinationRule/pay/catalog",
		"policy/shop/catalog": "/shop/catalog",
	} {
		got := selected(strings.Fields(args), "pay")
		if text := got.GetKind() + "/" + got.GetNamespace() + "/" + got.GetName(); text != want {
			t.Errorf("%s: got %s, want %s", args, text, want)
		}
	}
}

// A controller of an older release knows no analysis; the command says so and does not say that all is well.
func TestAnalysisOfAnOlderController(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	_, err := cli.NewClient(server.Client(), server.URL).Analysis.AnalyzePolicies(t.Context(), connect.NewRequest(&pb.AnalyzePoliciesRequest{}))
	if connect.CodeOf(err) != connect.CodeUnimplemented {
		t.Errorf("code %v", connect.CodeOf(err))
	}
}
