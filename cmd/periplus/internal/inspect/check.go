package inspect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/cmd/internal/operator"
	"github.com/periplus-mesh/periplus/cmd/internal/output"
	"github.com/periplus-mesh/periplus/internal/cli"
)

// checked is one line of 'periplus check'.
type checked struct {
	Check   string `json:"check"`
	Result  string `json:"result"` // ok, warning, failed
	Message string `json:"message"`
	Cure    string `json:"cure,omitempty"`
}

// probes each look at one side of a running mesh, and return what is amiss there. The judgement alone fails the command, so that
// its exit code agrees with the dashboard and the alerts.
var probes = []struct {
	name, well string
	look       func(context.Context, *cli.Client) ([]checked, error)
}{
	{"mesh", "controllers, agents, gateways, services and requests are well", judged},
	{"clock", "this machine's agrees with the controller's", clocks},
	{"clusters", "agents are of one version, and the mesh has all that they report", agents},
	{"trust", "every cluster holds the others' newest roots", roots},
	{"policies", "no likely slips", slips},
}

// Check looks at a running mesh from all sides.
func Check() *cobra.Command {
	var wait time.Duration
	command := &cobra.Command{
		Use: "check", Short: "Check a running mesh, and say the cure for each finding", Args: cobra.NoArgs,
		Long: `Checks what 'periplus status' says, and what may hurt later: clocks, versions, trust, and slips in policies.

The exit code is 2 if something is wrong now, as the dashboard and the alerts say too. Warnings leave it at 0.`,
		Example: "  # In a pipeline, after a change\n  periplus check --wait 5s || echo 'somebody should look'",
	}
	format := output.Flag(command, "table", "json", "yaml")
	command.Flags().DurationVar(&wait, "wait", 0, "check again for so long, until nothing fails")
	command.RunE = func(c *cobra.Command, _ []string) error {
		client, err := operator.Connect(c)
		if err != nil {
			return err
		}
		list, err := check(c.Context(), client)
		for end := time.Now().Add(wait); err != nil && time.Now().Before(end) && c.Context().Err() == nil; {
			time.Sleep(time.Second / 2)
			list, err = check(c.Context(), client)
		}
		if len(list.Rows) == 0 {
			return err
		}
		return cmp.Or(list.Print(c.OutOrStdout(), *format), err)
	}
	return command
}

func check(ctx context.Context, client *cli.Client) (list cli.List, failed error) {
	list = cli.List{Kind: "Check", Columns: []cli.Column{{Title: "CHECK"}, {Title: "RESULT"}, {Title: "MESSAGE"}}}
	for _, p := range probes {
		found, err := p.look(ctx, client)
		if err != nil {
			return list, err
		}
		if len(found) == 0 {
			found = []checked{{Result: "ok", Message: p.well}}
		}
		for _, f := range found {
			if f.Check, f.Result = p.name, cmp.Or(f.Result, "warning"); f.Result == "failed" {
				failed = cli.Exit(cli.ExitTrouble, errors.New("the mesh is in trouble"))
			}
			list.Rows = append(list.Rows, cli.Row{Name: f.Check, Item: f, Cells: []string{f.Check, f.Result, f.Message + unlessZero(" (%s)", f.Cure)}})
		}
	}
	return list, failed
}

func judged(ctx context.Context, client *cli.Client) (out []checked, err error) {
	status, err := client.Status.GetStatus(ctx, connect.NewRequest(new(pb.GetStatusRequest)))
	if err != nil {
		return nil, err
	}
	for _, t := range status.Msg.GetTroubles() {
		f := checked{Message: t.GetWhat() + ". " + t.GetHurts(), Cure: cmp.Or(t.GetCommand(), "periplus status")}
		if t.GetLevel() < planned {
			f.Result = "failed"
		}
		out = append(out, f)
	}
	return out, nil
}

// maxSkew leaves room for the age of a status.
const maxSkew = 10 * time.Second

func clocks(ctx context.Context, client *cli.Client) ([]checked, error) {
	status, err := client.Status.GetStatus(ctx, connect.NewRequest(new(pb.GetStatusRequest)))
	if err != nil {
		return nil, err
	}
	if skew := time.Since(time.UnixMilli(status.Msg.GetAtMs())).Abs(); skew > maxSkew {
		return []checked{{Message: fmt.Sprintf("this machine and controller %s differ by %v", status.Msg.GetReplica(), skew.Round(time.Second)), Cure: "run NTP on both"}}, nil
	}
	return nil, nil
}

func agents(ctx context.Context, client *cli.Client) (out []checked, err error) {
	clusters, err := client.Clusters.ListClusters(ctx, connect.NewRequest(new(pb.ListClustersRequest)))
	if err != nil {
		return nil, err
	}
	versions := map[string]bool{}
	for _, c := range clusters.Msg.GetItems() {
		versions[c.GetAgentVersion()] = true
		for _, p := range c.GetProblems() {
			out = append(out, checked{Message: p.GetSubject() + ": " + p.GetReason(), Cure: "periplus cluster describe " + c.GetCluster().GetId()})
		}
	}
	if delete(versions, ""); len(versions) > 1 {
		out = append(out, checked{Message: "agents are of the versions " + strings.Join(slices.Sorted(maps.Keys(versions)), ", "), Cure: "finish the upgrade: periplus cluster list -o wide"})
	}
	return out, nil
}

func roots(ctx context.Context, client *cli.Client) (out []checked, err error) {
	domains, err := client.Mesh.TrustStatus(ctx, connect.NewRequest(new(pb.TrustStatusRequest)))
	if err != nil {
		return nil, err
	}
	for _, d := range domains.Msg.GetItems() {
		for _, p := range d.GetPeers() {
			if p.GetState() != "InSync" && p.GetState() != "Ahead" {
				text := fmt.Sprintf("the roots of %s in %s: %s%s", d.GetTrustDomain(), p.GetCluster(), p.GetState(), unlessZero(", %s", p.GetReason()))
				out = append(out, checked{Message: text, Cure: "periplus trust status"})
			}
		}
	}
	return out, nil
}

func slips(ctx context.Context, client *cli.Client) (out []checked, err error) {
	found, err := client.Analysis.AnalyzePolicies(ctx, connect.NewRequest(new(pb.AnalyzePoliciesRequest)))
	if err != nil {
		return nil, err
	}
	for _, f := range found.Msg.GetFindings() {
		out = append(out, checked{Message: fmt.Sprintf("%s %s/%s: %s", f.GetKind(), f.GetNamespace(), f.GetName(), f.GetMessage()), Cure: "periplus analyze"})
	}
	return out, nil
}
