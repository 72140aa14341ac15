package policy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/cmd/internal/operator"
	"github.com/periplus-mesh/periplus/internal/cli"
)

func revert() *cobra.Command {
	var force bool
	command := &cobra.Command{
		Use: "revert REVISION", Short: "Take back what a revision did to its policy", Args: cobra.ExactArgs(1),
		Long: `Puts the policy back as it was before REVISION, everywhere at once and as a new revision: a policy that REVISION created is
deleted, and one that it deleted is there again. 'periplus policy diff REVISION' shows what is taken back.`,
		Example: "  # The newest change\n  periplus policy revert $(periplus policy history --limit 1 -o name)",
	}
	command.Flags().BoolVar(&force, "force", false, "take back the policy's later changes too")
	command.RunE = func(c *cobra.Command, args []string) error {
		client, err := operator.Connect(c)
		if err != nil {
			return err
		}
		r, was, err := changeOf(c.Context(), client, args[0])
		if err != nil {
			return err
		}
		newest, err := lastChange(c.Context(), client, r, 0)
		switch {
		case err != nil:
			return err
		case !changes(r):
			return cli.Exit(cli.ExitData, fmt.Errorf("revision %d is a step of a rollout: abort the rollout, or revert the revision that applied it in the end", r.GetRevision()))
		case newest.GetRevision() != r.GetRevision() && !force:
			return cli.Exit(cli.ExitData, fmt.Errorf("revision %d changed the policy afterwards: revert that, or take back both with --force", newest.GetRevision()))
		}
		items, err := restore(c, client, r, was)
		if err != nil {
			return err
		}
		return printApplied(c.OutOrStdout(), "table", "none", items)
	}
	return command
}

// restore makes a document that of a revision's policy; none deletes the policy.
func restore(c *cobra.Command, client *cli.Client, r *pb.PolicyRevision, document []byte) ([]*pb.AppliedPolicy, error) {
	if document == nil {
		response, err := client.Policies.DeletePolicy(c.Context(), connect.NewRequest(&pb.DeletePolicyRequest{Kind: r.GetKind(), Namespace: r.GetNamespace(), Name: r.GetName()}))
		if err != nil {
			return nil, err
		}
		return []*pb.AppliedPolicy{{Kind: r.GetKind(), Namespace: r.GetNamespace(), Name: r.GetName(), Outcome: "deleted", Revision: response.Msg.GetRevision()}}, nil
	}
	response, err := client.Policies.ApplyPolicy(c.Context(), connect.NewRequest(&pb.ApplyPolicyRequest{Documents: document, File: "history", Namespace: r.GetNamespace()}))
	if err != nil {
		return nil, err
	}
	new(request).warn(c.ErrOrStderr(), response.Msg.GetWarnings())
	return response.Msg.GetItems(), nil
}

func revisionOf(text string) (uint64, error) {
	n, err := strconv.ParseUint(strings.TrimPrefix(text, "revision/"), 10, 64)
	if err != nil || n == 0 {
		return 0, cli.Exit(cli.ExitUsage, fmt.Errorf("revision %q: want a number that 'periplus policy history' shows", text))
	}
	return n, nil
}

// changes tells a revision that altered what is in force from a step of a rollout.
func changes(r *pb.PolicyRevision) bool {
	return r.GetOperation() == "apply" || r.GetOperation() == "delete"
}

// changeOf is a revision, and the document that was in force before it; nil: none was.
func changeOf(ctx context.Context, client *cli.Client, text string) (r *pb.PolicyRevision, was []byte, err error) {
	n, err := revisionOf(text)
	if err != nil {
		return nil, nil, err
	}
	if r, err = numbered(ctx, client, n); err != nil || n == 1 {
		return r, nil, err
	}
	before, err := lastChange(ctx, client, r, n-1)
	switch {
	case err != nil || before.GetOperation() == "delete":
		return r, nil, err
	case before == nil:
		return r, nil, created(ctx, client, r)
	case len(before.GetSource()) == 0:
		return r, nil, errNoDocument(before)
	}
	return r, before.GetSource(), nil
}

// created makes sure that a revision without an earlier one made its policy: the earlier ones may have been cut away.
func created(ctx context.Context, client *cli.Client, r *pb.PolicyRevision) error {
	if _, err := numbered(ctx, client, 1); err == nil {
		return nil
	}
	now, err := client.Policies.GetPolicies(ctx, connect.NewRequest(&pb.GetPoliciesRequest{Kind: r.GetKind(), Namespace: r.GetNamespace(), Name: r.GetName()}))
	if err != nil || slices.ContainsFunc(now.Msg.GetItems(), func(p *pb.Policy) bool { return p.GetCreated() == r.GetRevision() }) {
		return err
	}
	return cli.Exit(cli.ExitData, fmt.Errorf("the history does not go back to what was before revision %d", r.GetRevision()))
}

func errNoDocument(r *pb.PolicyRevision) error {
	return cli.Exit(cli.ExitData, fmt.Errorf("the history has no document of revision %d (%s)", r.GetRevision(), r.GetOperation()))
}

func numbered(ctx context.Context, client *cli.Client, n uint64) (*pb.PolicyRevision, error) {
	response, err := client.Policies.PolicyHistory(ctx, connect.NewRequest(&pb.PolicyHistoryRequest{UpTo: n, Limit: 1}))
	if err != nil {
		return nil, err
	}
	if items := response.Msg.GetItems(); len(items) == 1 && items[0].GetRevision() == n {
		return items[0], nil
	}
	return nil, cli.Exit(cli.ExitData, fmt.Errorf("the history has no revision %d", n))
}

// lastChange is the newest change of a revision's policy up to a number, or of all for 0; nil: there is none.
func lastChange(ctx context.Context, client *cli.Client, of *pb.PolicyRevision, upTo uint64) (*pb.PolicyRevision, error) {
	for {
		response, err := client.Policies.PolicyHistory(ctx, connect.NewRequest(&pb.PolicyHistoryRequest{
			Kind: of.GetKind(), Namespace: of.GetNamespace(), Name: of.GetName(), UpTo: upTo, Limit: 1,
		}))
		if err != nil || len(response.Msg.GetItems()) == 0 {
			return nil, err
		}
		switch r := response.Msg.GetItems()[0]; {
		case upTo != 0 && r.GetRevision() > upTo:
			return nil, connect.NewError(connect.CodeUnimplemented, errors.New("up_to"))
		case changes(r):
			return r, nil
		case r.GetRevision() == 1:
			return nil, nil
		default:
			upTo = r.GetRevision() - 1
		}
	}
}
