package policy

import (
	"errors"
	"fmt"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/cmd/internal/operator"
	"github.com/periplus-mesh/periplus/cmd/internal/output"
	"github.com/periplus-mesh/periplus/internal/cli"
)

// Analyze is "periplus analyze".
func Analyze() *cobra.Command {
	var from files
	command := &cobra.Command{
		Use:   "analyze [-f FILE]...",
		Short: "Look for likely slips in the policies in force, or in those of files",
		Long: `Looks for likely slips: a host, subset, port, namespace or principal that nothing has, a route that hides another, and so on.
With -f, the policies of the files are looked at as if they were applied; nothing is changed. Exits 79 if there are findings.`,
		Example: `  # Everything that is in force
  periplus analyze

  # A file that is not applied
  echo '{apiVersion: networking.istio.io/v1, kind: DestinationRule, metadata: {name: inventory, namespace: shop},
    spec: {host: inventory, trafficPolicy: {loadBalancer: {simple: LEAST_REQUEST}}}}' > rule.yaml
  periplus analyze -f rule.yaml`,
		Args: cobra.NoArgs,
	}
	from.flags(command)
	format := output.ListFlag(command)
	command.RunE = func(c *cobra.Command, _ []string) error {
		ask, about := new(pb.AnalyzePoliciesRequest), new(request)
		if len(from.names) > 0 {
			documents, err := from.documents(c.InOrStdin(), c.ErrOrStderr())
			if err != nil {
				return err
			}
			if about, err = oneRequest(documents, "analysis"); err != nil {
				return err
			}
			ask.Documents, ask.File = about.text, about.file
		}
		client, err := operator.Connect(c)
		if err != nil {
			return err
		}
		response, err := client.Analysis.AnalyzePolicies(c.Context(), connect.NewRequest(ask))
		if connect.CodeOf(err) == connect.CodeUnimplemented {
			return errors.New("the controller is of an older release, which knows no analysis: upgrade it")
		}
		if err != nil {
			return about.inFiles(err)
		}
		list := cli.List{Kind: "Finding", Columns: []cli.Column{{Title: "CODE"}, {Title: "POLICY"}, {Title: "PLACE"}, {Title: "FIELD"}, {Title: "MESSAGE"}}, None: "No likely slips found."}
		for _, f := range response.Msg.GetFindings() {
			about.locate(f)
			name := f.GetNamespace() + "/" + f.GetName()
			list.Rows = append(list.Rows, cli.Row{Name: name, Item: f, Cells: []string{f.GetCode(), name, place(f), f.GetField(), f.GetMessage()}})
		}
		if err := list.Print(c.OutOrStdout(), *format); err != nil || len(list.Rows) == 0 {
			return err
		}
		return cli.Exit(cli.ExitAnalysis, fmt.Errorf("findings: %d", len(list.Rows)))
	}
	return command
}
