package inspect

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/cmd/internal/operator"
	"github.com/periplus-mesh/periplus/cmd/internal/output"
	"github.com/periplus-mesh/periplus/internal/cli"
)

// Simulate says what a loss would do.
func Simulate() *cobra.Command {
	ask := new(pb.SimulateRequest)
	command := &cobra.Command{
		Use: "simulate [--without KIND=NAME]... [--load FACTOR] [SERVICE]", Short: "Say who would take the traffic without a region, a gateway or a service",
		Long: `Takes the requests of the last ten seconds, and says where they would go if something were lost or if there were more of them:
who answers, how full they are, and whose requests fail. Nothing is changed. The code that gives sidecars their endpoints computes it.

The exit code is 2 if requests would fail or a service would be overloaded.`,
		Example: `  # A region is lost
  periplus simulate --without region=eu-west

  # One service of it and a gateway elsewhere, under half as many requests again
  periplus simulate --without service=catalog.shop@eu-west --without gateway=gateway-us-east-a --load 1.5 || echo 'it would not hold'`,
		Args: cobra.MaximumNArgs(1), ValidArgsFunction: operator.ServiceNames,
	}
	format := output.Flag(command, "table", "json", "yaml")
	command.Flags().StringSliceVar(&ask.Without, "without", nil, "what is lost: region=, zone=, cluster=, gateway=, endpoint= or service=NAME[@PLACE]")
	command.Flags().Float64Var(&ask.Load, "load", 1, "all requests times this")
	command.RunE = func(c *cobra.Command, args []string) error {
		if ask.Service = strings.Join(args, ""); ask.Load <= 0 {
			return cli.Exit(cli.ExitUsage, fmt.Errorf("--load %v: want a factor above 0", ask.Load))
		}
		client, err := operator.Connect(c)
		if err != nil {
			return err
		}
		response, err := client.Forecast.Simulate(c.Context(), connect.NewRequest(ask))
		if err != nil {
			return err
		}
		if err := printSimulation(c.OutOrStdout(), response.Msg, *format); err != nil {
			return err
		}
		if all := response.Msg.GetServices(); len(all) > 0 && (all[0].GetState() == "fails" || all[0].GetState() == "overloaded") {
			return cli.Exit(cli.ExitTrouble, errors.New("the mesh would not hold"))
		}
		return nil
	}
	return command
}

func printSimulation(w io.Writer, s *pb.Simulation, format string) error {
	if format != "table" {
		return cli.List{Kind: "Simulation", Rows: []cli.Row{{Name: "mesh", Item: s}}}.Print(w, format)
	}
	cli.Line(w, "%s", s.GetVerdict())
	if len(s.GetUnheard()) > 0 {
		cli.Line(w, "The requests of %s are missing, because nothing is heard from there.", strings.Join(s.GetUnheard(), ", "))
	}
	list := cli.List{None: "Nothing would change.", Columns: []cli.Column{
		{Title: "SERVICE"}, {Title: "STATE"}, {Title: "ANSWERED IN"}, {Title: "NOW"}, {Title: "THEN"}, {Title: "ENDPOINTS"}, {Title: "FULL"}, {Title: "ASKED FROM"},
	}}
	rate := func(n float64) string { return fmt.Sprintf("%.1f/s", n) }
	for _, service := range s.GetServices() {
		if service.GetState() == "unchanged" {
			continue
		}
		row := func(cells ...string) {
			list.Rows = append(list.Rows, cli.Row{Cells: append([]string{service.GetService(), service.GetState()}, cells...)})
		}
		for _, r := range service.GetRegions() {
			var from []string
			for _, f := range service.GetFlows() {
				if f.GetTo() == r.GetRegion() && f.GetAfter() > 0 {
					from = append(from, f.GetFrom()+" "+rate(f.GetAfter()))
				}
			}
			row(r.GetRegion(), rate(r.GetBefore()), rate(r.GetAfter()), fmt.Sprint(r.GetEndpoints()), cmp.Or(unlessZero("%.0f%%", 100*r.GetUsed()), "-"), cmp.Or(strings.Join(from, ", "), "-"))
		}
		if len(service.GetHurt()) > 0 {
			row("<nowhere>", "-", rate(service.GetFailed()), "0", "-", strings.Join(service.GetHurt(), ", "))
		}
	}
	fmt.Fprintln(w)
	return list.Print(w, format)
}
