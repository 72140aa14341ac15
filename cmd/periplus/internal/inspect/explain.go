package inspect

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/cmd/internal/operator"
	"github.com/periplus-mesh/periplus/cmd/internal/output"
	"github.com/periplus-mesh/periplus/internal/cli"
)

// Explain says where a request goes, and why.
func Explain() *cobra.Command {
	var from string
	ask := new(pb.ExplainRequest)
	command := &cobra.Command{
		Use:   "explain --from CLUSTER[/ZONE] SERVICE[:PORT][/PATH]",
		Short: "Say what would become of a request from here, and why",
		Long: `Follows one request as the proxies would, without sending it: the routes that do not match and the one that does, what filters
do, every endpoint in order of preference with its share and the reason for its place, and the rule that allows or refuses the
request at the other end. The sidecars' own code gives the answer.`,
		Example: `  # As the service that asks for it most there
  periplus explain --from eu-west/eu-west-a catalog.shop

  # A certain request of a certain caller
  periplus explain --from eu-west --as storefront.shop -X POST -H 'x-tester: 1' catalog.shop/items`,
		Args: cobra.ExactArgs(1), ValidArgsFunction: operator.ServiceNames,
	}
	format := output.Flag(command, "table", "json", "yaml")
	command.Flags().StringVar(&from, "from", "", "where the client is, CLUSTER or CLUSTER/ZONE (required)")
	command.Flags().StringVarP(&ask.FromNamespace, "namespace", "n", "", "namespace of the client (default: that of --as)")
	command.Flags().StringVar(&ask.Subset, "subset", "", "subset of a DestinationRule, whatever the routes say")
	command.Flags().Uint32Var(&ask.Port, "port", 0, "port of the service (default: its first)")
	command.Flags().StringVar(&ask.Caller, "as", "", "who asks: a service, a proxy or a SPIFFE ID (default: who asks for SERVICE most there)")
	command.Flags().StringVarP(&ask.Method, "method", "X", "GET", "method of the request")
	command.Flags().StringArrayVarP(&ask.Headers, "header", "H", nil, "header of the request, 'NAME: VALUE' (repeatable)")
	command.MarkFlagRequired("from")
	command.RegisterFlagCompletionFunc("from", operator.ClusterNames)
	command.RunE = func(c *cobra.Command, args []string) error {
		client, err := operator.Connect(c)
		if err != nil {
			return err
		}
		cluster, zone, _ := strings.Cut(from, "/")
		ask.FromCluster, ask.FromZone = cluster, zone
		if err := readTarget(ask, args[0]); err != nil {
			return cli.Exit(cli.ExitData, err)
		}
		response, err := client.Mesh.Explain(c.Context(), connect.NewRequest(ask))
		if err != nil {
			return err
		}
		if *format == "table" {
			if zone != "" && len(response.Msg.GetLevels()) > 0 && !hasZone(response.Msg, cluster, zone) {
				fmt.Fprintf(c.ErrOrStderr(), "Note: %s has no endpoint in zone %q of cluster %q; is the zone's name right?\n", ask.Service, zone, cluster)
			}
			printExplanation(c.OutOrStdout(), response.Msg)
			return nil
		}
		list := cli.List{Kind: "Explanation", Rows: []cli.Row{{Name: args[0], Item: response.Msg}}}
		return list.Print(c.OutOrStdout(), *format)
	}
	return command
}

// readTarget reads a service, or a URL as curl takes it. The path stays as it was typed, because rules see it so.
func readTarget(into *pb.ExplainRequest, text string) error {
	host, secure := strings.CutPrefix(strings.TrimPrefix(text, "http://"), "https://")
	if at := strings.IndexAny(host, "/?"); at >= 0 {
		host, into.Path = host[:at], "/"+strings.TrimPrefix(host[at:], "/")
	}
	host, port, given := strings.Cut(host, ":")
	number, err := strconv.ParseUint(port, 10, 16)
	switch into.Service = host; {
	case given && err != nil:
		return fmt.Errorf("%q: want SERVICE[:PORT][/PATH]", text)
	case given:
		into.Port = uint32(number)
	case secure:
		into.Port = cmp.Or(into.Port, 443)
	}
	return nil
}

// hasZone tells whether the service has an endpoint there. No zone is wrong for a client, but a name may be mistyped.
func hasZone(r *pb.ExplainResponse, cluster, zone string) bool {
	there := func(e *pb.ExplainedEndpoint) bool {
		return e.GetCluster() == cluster && e.GetLocality().GetZone() == zone
	}
	return slices.ContainsFunc(r.GetDropped(), there) || slices.ContainsFunc(r.GetLevels(), func(l *pb.ExplainedLevel) bool {
		return slices.ContainsFunc(l.GetEndpoints(), there)
	})
}

func printExplanation(w io.Writer, r *pb.ExplainResponse) {
	cli.Line(w, "From %s to %s%s, at revision %d", r.GetFrom(), r.GetService(), unlessZero(" port %d", r.GetPort()), r.GetRevision())
	j := r.GetJourney()
	if j == nil { // a controller of an older release
		printLeg(w, &pb.JourneyLeg{Levels: r.GetLevels(), Dropped: r.GetDropped(), Rules: r.GetRules()})
		return
	}
	cli.Line(w, "  request: %s", j.GetRequest())
	cli.Line(w, "  caller: %s (%s)", j.GetCaller(), j.GetIdentity())
	for _, step := range j.GetSteps() {
		cli.Line(w, "  %s: %s%s", step.GetKind(), step.GetText(), unlessZero(" (revision %d)", step.GetRevision()))
	}
	for _, leg := range j.GetLegs() {
		fmt.Fprintln(w)
		cli.Line(w, "%.1f%% go to %s port %d%s", 100*leg.GetShare(), leg.GetService(), leg.GetPort(), unlessZero(" subset %s", leg.GetSubset()))
		printLeg(w, leg)
	}
	fmt.Fprintln(w, "\nIn the end")
	for _, o := range j.GetOutcomes() {
		cli.Line(w, "  %5.1f%%  %s%s: %s%s", 100*o.GetShare(), strings.ReplaceAll(o.GetKind(), "_", " "), unlessZero(", %d", o.GetStatus()),
			o.GetReason(), unlessZero(" (revision %d)", o.GetRevision()))
	}
}

func unlessZero[T comparable](format string, value T) string {
	if value == *new(T) {
		return ""
	}
	return fmt.Sprintf(format, value)
}

func printLeg(w io.Writer, r *pb.JourneyLeg) {
	for _, rule := range r.GetRules() {
		fmt.Fprintf(w, "  rule: %s\n", cli.Printable(rule))
	}
	var all []*pb.ExplainedEndpoint
	for _, level := range r.GetLevels() {
		all = append(all, level.GetEndpoints()...)
	}
	widths := widthsOf(append(all, r.GetDropped()...))
	for _, level := range r.GetLevels() {
		fmt.Fprintf(w, "\nPriority %d %s\n", level.GetPriority(), share(level))
		for _, e := range level.GetEndpoints() {
			fmt.Fprintf(w, "  %5.1f%%  %s\n", 100*e.GetShare(), widths.line(e))
		}
	}
	if len(r.GetLevels()) == 0 {
		fmt.Fprintln(w, "\nNo endpoint: requests fail with 503.")
	}
	if len(r.GetDropped()) > 0 {
		fmt.Fprintln(w, "\nNot used")
	}
	for _, e := range r.GetDropped() {
		fmt.Fprintf(w, "       -  %s\n", widths.line(e))
	}
}

func share(level *pb.ExplainedLevel) string {
	healthy := func(e *pb.ExplainedEndpoint) bool { return e.GetHealth() == pb.Health_HEALTH_HEALTHY }
	switch {
	case level.GetShare() == 0 && !slices.ContainsFunc(level.GetEndpoints(), healthy):
		return "gets nothing: none of its endpoints is healthy"
	case level.GetShare() == 0:
		return "stands by: it gets requests as those before it lose healthy endpoints"
	}
	return fmt.Sprintf("gets %.1f%% of the requests", 100*level.GetShare())
}

// columns are what is known of an endpoint, but for why it stands where it stands.
func columns(e *pb.ExplainedEndpoint) []string {
	l := e.GetLocality()
	locality := strings.TrimRight(strings.Join([]string{l.GetRegion(), l.GetZone(), l.GetSubzone()}, "/"), "/")
	health := strings.ToLower(strings.TrimPrefix(e.GetHealth().String(), "HEALTH_"))
	return []string{e.GetName(), e.GetAddress(), e.GetCluster(), locality, fmt.Sprintf("weight %d", e.GetWeight()), cmp.Or(e.GetAnswer(), health)}
}

// widths are the greatest of each column, so that all levels are one table.
type widths [6]int

func widthsOf(endpoints []*pb.ExplainedEndpoint) (out widths) {
	for _, e := range endpoints {
		for i, text := range columns(e) {
			out[i] = max(out[i], utf8.RuneCountInString(text))
		}
	}
	return out
}

func (w widths) line(e *pb.ExplainedEndpoint) string {
	var b strings.Builder
	for i, text := range columns(e) {
		fmt.Fprintf(&b, "%-*s  ", w[i], text)
	}
	return cli.Printable(b.String() + e.GetReason() + unlessZero("; %.1f ms", e.GetP50Ms()) + unlessZero("; takes %.0f/s", e.GetCapacity()) +
		unlessZero(", region %.0f%% full", 100*e.GetUsed()))
}
