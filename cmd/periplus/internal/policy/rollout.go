package policy

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/cmd/internal/operator"
	"github.com/periplus-mesh/periplus/cmd/internal/output"
	"github.com/periplus-mesh/periplus/global/rollout"
	"github.com/periplus-mesh/periplus/internal/cli"
	"github.com/periplus-mesh/periplus/internal/policy"
)

// waveFlags make 'policy apply' a rollout.
type waveFlags struct {
	on, wait bool
	file     string
	watch    time.Duration
}

func (f *waveFlags) add(c *cobra.Command) {
	c.Flags().BoolVar(&f.on, "rollout", false, "put the policies into force wave by wave, and take them back if a wave fares badly")
	c.Flags().StringVar(&f.file, "waves", "", "file with the waves and limits of the rollout (default: region by region)")
	c.Flags().DurationVar(&f.watch, "watch", 0, "how long each wave of the rollout is watched (default: as --waves says, or 1m)")
	c.Flags().BoolVar(&f.wait, "wait", true, "follow the rollout to its end, and exit with 2 if it is taken back")
}

// check refuses flags of a rollout without one, because the policies would reach everybody at once.
func (f *waveFlags) check(c *cobra.Command, dryRun string) error {
	for _, name := range []string{"waves", "watch", "wait"} {
		if c.Flags().Changed(name) && !f.on {
			return fmt.Errorf("--%s needs --rollout", name)
		}
	}
	if f.on && dryRun == "client" {
		return errors.New("only a controller can plan a rollout: write --dry-run=server")
	}
	return nil
}

func (f *waveFlags) start(c *cobra.Command, documents []*policy.Document, format, dryRun string) error {
	about, err := oneRequest(documents, "rollout")
	if err != nil {
		return err
	}
	ask := &pb.StartRolloutRequest{
		Apply: &pb.ApplyPolicyRequest{Documents: about.text, File: about.file, DryRun: dryRun == "server"}, WavesFile: f.file, WatchMs: f.watch.Milliseconds(),
	}
	if f.file != "" {
		if ask.Waves, err = os.ReadFile(f.file); err != nil {
			return cli.Exit(cli.ExitData, err)
		}
	}
	client, err := operator.Connect(c)
	if err != nil {
		return err
	}
	response, err := client.Rollouts.StartRollout(c.Context(), connect.NewRequest(ask))
	if err != nil {
		return about.inFiles(err)
	}
	applied, r := response.Msg.GetApplied(), response.Msg.GetRollout()
	about.warn(c.ErrOrStderr(), applied.GetWarnings())
	if r != nil && dryRun == "none" {
		return follow(c, client, r, format, f.wait)
	}
	printImpact(c.ErrOrStderr(), applied.GetImpact())
	for i, w := range r.GetWaves() {
		cli.Line(c.ErrOrStderr(), "Wave %d would be %s, watched for %v.", i+1, rollout.Who(w), time.Duration(w.GetWatchMs())*time.Millisecond)
	}
	return printApplied(c.OutOrStdout(), format, dryRun, applied.GetItems())
}

func rollouts() *cobra.Command {
	command := &cobra.Command{Use: "rollout", Short: "Follow or abort what 'policy apply --rollout' began"}
	command.AddCommand(rolloutStatus(), &cobra.Command{
		Use: "abort", Short: "Take the rollout that runs back from every wave", Args: cobra.NoArgs,
		Example: `  echo '{apiVersion: networking.istio.io/v1, kind: DestinationRule, metadata: {name: random, namespace: shop},
    spec: {host: inventory, trafficPolicy: {loadBalancer: {simple: RANDOM}}}}' | periplus policy apply -f - --rollout --wait=false
  periplus policy rollout abort`,
		RunE: func(c *cobra.Command, _ []string) error {
			client, err := operator.Connect(c)
			if err != nil {
				return err
			}
			response, err := client.Rollouts.AbortRollout(c.Context(), connect.NewRequest(new(pb.AbortRolloutRequest)))
			if err == nil {
				cli.Line(c.OutOrStdout(), "Rollout %d is taken back.", response.Msg.GetRevision())
			}
			return err
		},
	})
	return command
}

func rolloutStatus() *cobra.Command {
	var wait bool
	command := &cobra.Command{
		Use: "status [REVISION]", Short: "Follow the newest rollout, or that of a revision, to its end", Args: cobra.MaximumNArgs(1),
		Example: "  periplus policy rollout status",
	}
	format := output.Flag(command, "table", "json", "yaml")
	command.Flags().BoolVar(&wait, "wait", true, "go on until it has ended; the exit code is 2 if it is taken back")
	command.RunE = func(c *cobra.Command, args []string) (err error) {
		ask := new(pb.GetRolloutRequest)
		if len(args) > 0 {
			if ask.Revision, err = revisionOf(args[0]); err != nil {
				return err
			}
		}
		client, err := operator.Connect(c)
		if err != nil {
			return err
		}
		response, err := client.Rollouts.GetRollout(c.Context(), connect.NewRequest(ask))
		if err != nil {
			return err
		}
		return follow(c, client, response.Msg, *format, wait)
	}
	return command
}

// outage is how long no controller may answer before a rollout is left to itself.
const outage = time.Minute

// follow prints what is new of a rollout until it has ended. The controller that answers may change meanwhile.
func follow(c *cobra.Command, client *cli.Client, r *pb.Rollout, format string, wait bool) error {
	forPeople, said := format == "table" || format == "wide", map[string]bool{}
	for heard := time.Now(); ; {
		for _, line := range story(r) {
			if forPeople && !said[line] {
				said[line] = true
				cli.Line(c.OutOrStdout(), "%s", line)
			}
		}
		if !wait || r.GetState() != rollout.Running {
			break
		}
		time.Sleep(time.Second / 2)
		response, err := client.Rollouts.GetRollout(c.Context(), connect.NewRequest(&pb.GetRolloutRequest{Revision: r.GetRevision()}))
		if err == nil {
			r, heard = response.Msg, time.Now()
		} else if c.Context().Err() != nil || time.Since(heard) > outage {
			cli.Line(c.ErrOrStderr(), "The rollout goes on; 'periplus policy rollout abort' takes it back.")
			return err
		}
	}
	if !forPeople {
		if err := (cli.List{Kind: "Rollout", Rows: []cli.Row{{Name: fmt.Sprint(r.GetRevision()), Item: r}}}).Print(c.OutOrStdout(), format); err != nil {
			return err
		}
	}
	if r.GetState() == rollout.Halted || r.GetState() == rollout.Aborted {
		return cli.Exit(cli.ExitTrouble, fmt.Errorf("rollout %d was %s in wave %d of %d, and is taken back", r.GetRevision(), r.GetState(), r.GetWave()+1, len(r.GetWaves())))
	}
	return nil
}

// story is what has happened so far.
func story(r *pb.Rollout) []string {
	lines := []string{fmt.Sprintf("Rollout %d of %s", r.GetRevision(), strings.Join(r.GetPolicies(), ", "))}
	for i, w := range r.GetWaves()[:r.GetWave()+1] {
		add := func(format string, args ...any) {
			lines = append(lines, fmt.Sprintf("Wave %d of %d: ", i+1, len(r.GetWaves()))+fmt.Sprintf(format, args...))
		}
		add("%s (%d proxies), watched for %v", rollout.Who(w), w.GetProxies(), time.Duration(w.GetWatchMs())*time.Millisecond)
		switch passed := i < int(r.GetWave()) || r.GetState() == rollout.Done; {
		case passed && w.GetRequests() == 0:
			add("passed without a request to judge by")
		case passed:
			add("passed, with %d requests", w.GetRequests())
		case r.GetReason() != "" && (r.GetState() != rollout.Running || !slices.ContainsFunc(w.GetGates(), (*pb.Gate).GetBroken)):
			add("%s", r.GetReason())
		}
	}
	if r.GetState() == rollout.Done {
		lines = append(lines, "In force everywhere.")
	}
	return lines
}
