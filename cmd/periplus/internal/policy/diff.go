package policy

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"connectrpc.com/connect"
	udiff "github.com/aymanbagabas/go-udiff"
	"github.com/spf13/cobra"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/cmd/internal/operator"
	"github.com/periplus-mesh/periplus/cmd/internal/output"
	"github.com/periplus-mesh/periplus/internal/cli"
)

func diff() *cobra.Command {
	var from files
	command := &cobra.Command{
		Use: "diff -f FILE... | REVISION", Short: "Show what files would change and whom that touches, or what a revision changed",
		Long: `With -f, prints how the policies of the files differ from those in force, which proxies would be sent something, which share of
the requests would go elsewhere, and who would be cut off. Nothing is changed. The exit code is 1 if they differ, as with kubectl.`,
		Example: `  # What a policy would do
  echo '{apiVersion: security.istio.io/v1, kind: AuthorizationPolicy, metadata: {name: nobody, namespace: shop},
    spec: {selector: {matchLabels: {app: catalog}}}}' | periplus policy diff -f - || echo 'it differs'

  # What a revision of the history changed
  periplus policy diff 1`,
		Args: cobra.MaximumNArgs(1),
	}
	from.flags(command)
	format := output.Flag(command, "table", "json", "yaml")
	command.RunE = func(c *cobra.Command, args []string) error {
		if (len(args) > 0) == (len(from.names) > 0) || len(args) > 0 && *format != "table" {
			return cli.Exit(cli.ExitUsage, errors.New("name files with -f, or else a revision; -o is for files"))
		}
		client, err := operator.Connect(c)
		if err != nil {
			return err
		}
		if len(args) == 0 {
			return diffFiles(c, client, &from, *format)
		}
		r, was, err := changeOf(c.Context(), client, args[0])
		if err != nil {
			return err
		}
		if r.GetOperation() == "delete" {
			r.Source = nil
		} else if len(r.GetSource()) == 0 {
			return errNoDocument(r)
		}
		printDiff(c.OutOrStdout(), r.GetKind()+" "+r.GetNamespace()+"/"+r.GetName(), was, r.GetSource())
		return nil
	}
	return command
}

func diffFiles(c *cobra.Command, client *cli.Client, from *files, format string) error {
	documents, err := from.documents(c.InOrStdin(), c.ErrOrStderr())
	if err != nil {
		return err
	}
	about, err := oneRequest(documents, "diff")
	if err != nil {
		return err
	}
	response, err := client.Policies.ApplyPolicy(c.Context(), connect.NewRequest(&pb.ApplyPolicyRequest{Documents: about.text, File: about.file, DryRun: true}))
	if err != nil {
		return about.inFiles(err)
	}
	about.warn(c.ErrOrStderr(), response.Msg.GetWarnings())
	differ := 0
	for i, p := range response.Msg.GetItems() {
		if p.GetOutcome() == "unchanged" {
			continue
		}
		if differ++; format != "table" {
			continue
		}
		var was []byte
		if p.GetOutcome() != "created" {
			old, err := listed(c, client, &pb.GetPoliciesRequest{Kind: p.GetKind(), Namespace: p.GetNamespace(), Name: p.GetName()})
			if err != nil {
				return err
			}
			was = old[0].GetSource()
		}
		printDiff(c.OutOrStdout(), p.GetKind()+" "+p.GetNamespace()+"/"+p.GetName(), was, about.documents[i].Source)
	}
	if format != "table" {
		err = cli.List{Kind: "Diff", Rows: []cli.Row{{Item: response.Msg}}}.Print(c.OutOrStdout(), format)
	} else if differ > 0 {
		fmt.Fprintln(c.OutOrStdout())
		printImpact(c.OutOrStdout(), response.Msg.GetImpact())
	}
	if err == nil && differ > 0 {
		err = fmt.Errorf("policies that differ: %d", differ)
	}
	return err
}

func printDiff(w io.Writer, name string, was, is []byte) {
	for line := range strings.Lines(udiff.Unified(name, name, string(was), string(is))) {
		cli.Line(w, "%s", strings.TrimSuffix(line, "\n"))
	}
}

// printImpact prints nothing for a controller that tells none.
func printImpact(w io.Writer, impact *pb.Impact) {
	if impact.GetProxies() == 0 {
		return
	}
	cli.Line(w, "%d of %d proxies would change.", impact.GetChanged(), impact.GetProxies())
	for _, g := range impact.GetGroups() {
		cli.Line(w, "  %d of %s: %s", len(g.GetIds()), g.GetService(), strings.Join(g.GetTypes(), ", "))
	}
	if n := impact.GetUnknown(); n > 0 {
		cli.Line(w, "  Of %d it is not known, because their agents do not tell what they are.", n)
	}
	for _, m := range impact.GetMoves() {
		cli.Line(w, "%.3g %% of the requests to %s would go to other endpoints (%.1f/s), %.3g %% to another region.",
			100*m.GetShare(), m.GetService(), m.GetRequestsPerSecond(), 100*m.GetAcrossRegions())
	}
	for _, u := range impact.GetUnreachable() {
		gets := fmt.Sprint("get ", u.GetStatus())
		if u.GetStatus() == 0 {
			gets = "are closed"
		}
		if u.GetDependsOnRequest() {
			gets += " if they are like GET /"
		}
		cli.Line(w, "%s would not reach %s from %s: %.1f requests/s %s, because %s.",
			u.GetCaller(), u.GetService(), strings.Join(u.GetClusters(), ", "), u.GetRequestsPerSecond(), gets, u.GetReason())
	}
	if impact.GetChanged() > 0 && len(impact.GetMoves())+len(impact.GetUnreachable()) == 0 {
		cli.Line(w, "Judged by GET / of those who call now, no request would go elsewhere and nobody would be cut off.")
	}
}
