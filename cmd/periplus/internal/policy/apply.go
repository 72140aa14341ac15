package policy

import (
	"context"
	"fmt"
	"io"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/api/periplus/v1/periplusv1connect"
	"github.com/periplus-mesh/periplus/cmd/internal/operator"
	"github.com/periplus-mesh/periplus/cmd/internal/output"
	"github.com/periplus-mesh/periplus/internal/cli"
	"github.com/periplus-mesh/periplus/internal/policy"
)

func apply() *cobra.Command {
	var from files
	var dryRun string
	var waves waveFlags
	command := &cobra.Command{
		Use:   "apply -f FILE...",
		Short: "Apply the policies of files: " + strings.Join(policy.Written(), ", "),
		Long: `Applies every policy of YAML or JSON files, all or none. Each that differs from what is in force becomes a revision.
A policy that asks for something that the mesh does not do is refused, with file, line and field. Likely slips are warned of, and
applied all the same. Objects of other kinds, such as a Deployment, are skipped with a note.`,
		Example: `  # Give requests to the catalog two seconds
  echo '{apiVersion: networking.istio.io/v1, kind: VirtualService, metadata: {name: catalog, namespace: shop},
    spec: {hosts: [catalog], http: [{timeout: 2s, route: [{destination: {host: catalog}}]}]}}' > timeout.yaml
  periplus policy apply -f timeout.yaml

  # Check it, and change nothing
  cat timeout.yaml | periplus policy apply -f - --dry-run=server

  # Change it region by region, and take it back if requests suffer
  sed s/2s/3s/ timeout.yaml | periplus policy apply -f - --rollout --watch 6s`,
		Args: cobra.NoArgs,
	}
	from.flags(command)
	waves.add(command)
	format := output.ListFlag(command)
	command.Flags().StringVar(&dryRun, "dry-run", "none", "none; server: check everything and change nothing; client: check what the files alone can tell")
	command.Flags().Lookup("dry-run").NoOptDefVal = "server"
	command.MarkFlagRequired("filename")
	command.RunE = func(c *cobra.Command, _ []string) error {
		if dryRun != "none" && dryRun != "server" && dryRun != "client" {
			return cli.Exit(cli.ExitUsage, fmt.Errorf("--dry-run=%s: want none, server or client", dryRun))
		}
		documents, err := from.documents(c.InOrStdin(), c.ErrOrStderr())
		if err != nil {
			return err
		}
		if err := waves.check(c, dryRun); err != nil {
			return cli.Exit(cli.ExitUsage, err)
		}
		if waves.on {
			return waves.start(c, documents, *format, dryRun)
		}
		var items []*pb.AppliedPolicy
		if dryRun == "client" {
			items, err = check(documents)
		} else {
			items, err = send(c, documents, dryRun == "server")
		}
		if len(items) > 0 {
			if failed := printApplied(c.OutOrStdout(), *format, dryRun, items); failed != nil {
				return failed
			}
		}
		return err
	}
	return command
}

// check finds what is wrong without a controller.
func check(documents []*policy.Document) (items []*pb.AppliedPolicy, err error) {
	parsed, err := policy.Understand(documents)
	if err != nil {
		return nil, cli.Exit(cli.ExitData, err)
	}
	for _, p := range parsed {
		items = append(items, &pb.AppliedPolicy{Kind: string(p.Kind), Namespace: p.Namespace, Name: p.Name, Outcome: "valid"})
	}
	return items, nil
}

// send applies documents. More than one request takes are checked as a whole before the first is applied. What was applied
// before an error is returned with it.
func send(c *cobra.Command, documents []*policy.Document, dryRun bool) ([]*pb.AppliedPolicy, error) {
	all, err := requests(documents)
	if err != nil {
		return nil, err
	}
	client, err := operator.Connect(c)
	if err != nil {
		return nil, err
	}
	if len(all) > 1 && !dryRun {
		if _, err := sendEach(c.Context(), client.Policies, all, true, io.Discard); err != nil {
			return nil, err
		}
	}
	return sendEach(c.Context(), client.Policies, all, dryRun, c.ErrOrStderr())
}

func sendEach(ctx context.Context, client periplusv1connect.PolicyServiceClient, all []*request, dryRun bool, warnings io.Writer) (items []*pb.AppliedPolicy, err error) {
	for _, r := range all {
		response, err := client.ApplyPolicy(ctx, connect.NewRequest(&pb.ApplyPolicyRequest{Documents: r.text, File: r.file, DryRun: dryRun}))
		if err != nil {
			return items, r.inFiles(err)
		}
		r.warn(warnings, response.Msg.GetWarnings())
		printImpact(warnings, response.Msg.GetImpact())
		items = append(items, response.Msg.GetItems()...)
	}
	return items, nil
}

func printApplied(w io.Writer, format, dryRun string, items []*pb.AppliedPolicy) error {
	if format != "table" && format != "wide" {
		list := cli.List{Kind: "AppliedPolicy"}
		for _, p := range items {
			list.Rows = append(list.Rows, cli.Row{Name: p.GetNamespace() + "/" + p.GetName(), Item: p})
		}
		return list.Print(w, format)
	}
	for _, p := range items {
		suffix := ""
		if p.GetRevision() > 0 {
			suffix = fmt.Sprintf(" (revision %d)", p.GetRevision())
		}
		if dryRun != "none" {
			suffix += " (" + dryRun + " dry run)"
		}
		fmt.Fprintf(w, "%s %s/%s %s%s\n", strings.ToLower(p.GetKind()), p.GetNamespace(), p.GetName(), p.GetOutcome(), suffix)
	}
	return nil
}
