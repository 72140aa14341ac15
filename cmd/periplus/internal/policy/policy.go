package policy

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/cmd/internal/operator"
	"github.com/periplus-mesh/periplus/cmd/internal/output"
	"github.com/periplus-mesh/periplus/internal/cli"
	"github.com/periplus-mesh/periplus/internal/mesh"
	"github.com/periplus-mesh/periplus/internal/policy"
)

// Command is "periplus policy".
func Command() *cobra.Command {
	command := &cobra.Command{Use: "policy", Aliases: []string{"policies"}, Short: "Apply policies to the whole mesh, and see their history"}
	command.AddCommand(apply(), get(), export(), remove(), history(), diff(), revert(), rollouts())
	return command
}

// kindOf knows a kind as kubectl does. What it does not know is left for the controller to judge.
func kindOf(typed string) string {
	if kind, ok := mesh.ParsePolicyKind(typed); ok {
		return string(kind)
	}
	return typed
}

// selected reads KIND and NAME, of which the last may be missing, or KIND/NAME, or policy/NAMESPACE/NAME as 'get -o name'
// prints it, which leaves the kind open.
func selected(args []string, namespace string) *pb.GetPoliciesRequest {
	if len(args) == 1 {
		args = strings.SplitN(args[0], "/", 2)
		if in, name, ok := strings.Cut(strings.Join(args[1:], ""), "/"); ok && args[0] == "policy" {
			return &pb.GetPoliciesRequest{Namespace: in, Name: name}
		}
	}
	args = append(args, "", "")
	return &pb.GetPoliciesRequest{Kind: kindOf(args[0]), Namespace: namespace, Name: args[1]}
}

// listed are the policies in force that are selected. A name that nothing has is an error.
func listed(c *cobra.Command, client *cli.Client, which *pb.GetPoliciesRequest) ([]*pb.Policy, error) {
	response, err := client.Policies.GetPolicies(c.Context(), connect.NewRequest(which))
	if err != nil {
		return nil, err
	}
	if which.GetName() != "" && len(response.Msg.GetItems()) == 0 {
		return nil, cli.Exit(cli.ExitData, fmt.Errorf("%s %q not found", cmp.Or(which.GetKind(), "policy"), which.GetName()))
	}
	return response.Msg.GetItems(), nil
}

func get() *cobra.Command {
	var namespace string
	command := &cobra.Command{
		Use: "get [KIND [NAME] | KIND/NAME]", Short: "List the policies in force", Args: cobra.MaximumNArgs(2), ValidArgsFunction: names,
		Example: `  # All policies
  periplus policy get

  # One, as it was applied
  periplus policy get virtualservice catalog -n shop -o yaml`,
	}
	format := output.ListFlag(command)
	command.Flags().StringVarP(&namespace, "namespace", "n", "", "namespace (default: all)")
	command.RunE = func(c *cobra.Command, args []string) error {
		client, err := operator.Connect(c)
		if err != nil {
			return err
		}
		which := selected(args, namespace)
		items, err := listed(c, client, which)
		if err != nil {
			return err
		}
		if which.GetName() != "" && *format == "yaml" { // one policy by name: the document as it was given
			return writeDocuments(c.OutOrStdout(), items)
		}
		return printPolicies(c.OutOrStdout(), *format, items)
	}
	return command
}

func printPolicies(w io.Writer, format string, items []*pb.Policy) error {
	list := cli.List{Kind: "Policy", Columns: []cli.Column{
		{Title: "KIND"}, {Title: "NAMESPACE"}, {Title: "NAME"}, {Title: "REVISION"}, {Title: "CLUSTERS"}, {Title: "AUTHOR", Wide: true}, {Title: "DIGEST", Wide: true},
	}}
	for _, p := range items {
		clusters := strings.Join(p.GetClusters(), ",")
		if clusters == "" {
			clusters = "all"
		}
		list.Rows = append(list.Rows, cli.Row{Name: p.GetNamespace() + "/" + p.GetName(), Item: p, Cells: []string{
			p.GetKind(), p.GetNamespace(), p.GetName(), fmt.Sprint(p.GetRevision()), clusters, p.GetAuthor(), digest(p.GetDigest()),
		}})
	}
	return list.Print(w, format)
}

// digest is as much of one as tells it from others.
func digest(text string) string { return text[:min(len(text), 12)] }

func remove() *cobra.Command {
	var namespace string
	command := &cobra.Command{
		Use: "delete KIND NAME | KIND/NAME", Short: "Delete a policy", Args: cobra.RangeArgs(1, 2), ValidArgsFunction: names,
		Example: "  periplus policy delete virtualservice catalog -n shop",
		RunE: func(c *cobra.Command, args []string) error {
			which := selected(args, namespace)
			if which.GetName() == "" {
				return cli.Exit(cli.ExitUsage, fmt.Errorf("which %s? Name it: periplus policy delete %s NAME", which.GetKind(), args[0]))
			}
			client, err := operator.Connect(c)
			if err != nil {
				return err
			}
			if which.GetKind() == "" {
				items, err := listed(c, client, which)
				if err != nil {
					return err
				}
				if len(items) > 1 {
					return cli.Exit(cli.ExitUsage, fmt.Errorf("%s: %d kinds have it: periplus policy delete KIND %s -n %s", args[0], len(items), which.GetName(), which.GetNamespace()))
				}
				which.Kind = items[0].GetKind()
			}
			response, err := client.Policies.DeletePolicy(c.Context(), connect.NewRequest(&pb.DeletePolicyRequest{Kind: which.GetKind(), Namespace: which.GetNamespace(), Name: which.GetName()}))
			if connect.CodeOf(err) == connect.CodeNotFound && !c.Flags().Changed("namespace") {
				return cli.Exit(cli.ExitData, fmt.Errorf("%s (-n names another namespace)", cli.Message(err)))
			}
			if err != nil {
				return err
			}
			fmt.Fprintf(c.OutOrStdout(), "%s %s/%s deleted (revision %d)\n", strings.ToLower(which.GetKind()), which.GetNamespace(), which.GetName(), response.Msg.GetRevision())
			return nil
		},
	}
	command.Flags().StringVarP(&namespace, "namespace", "n", "default", "namespace of the policy")
	return command
}

// names completes kinds, then names in force.
func names(c *cobra.Command, args []string, prefix string) (names []string, _ cobra.ShellCompDirective) {
	if len(args) == 0 {
		return policy.Kinds(), cobra.ShellCompDirectiveNoFileComp
	}
	client, err := operator.Connect(c)
	if err != nil || len(args) > 1 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	response, err := client.Policies.GetPolicies(c.Context(), connect.NewRequest(&pb.GetPoliciesRequest{Kind: kindOf(args[0])}))
	if err != nil {
		return nil, cobra.ShellCompDirectiveError
	}
	for _, p := range response.Msg.GetItems() {
		if strings.HasPrefix(p.GetName(), prefix) {
			names = append(names, p.GetName())
		}
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}
