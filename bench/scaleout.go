package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"text/tabwriter"
	"time"
)

const scaleOutCommand = "scaleout"

// The values of its -only.
const capacityPart, outagePart, failoverPart, slowPart, limitsPart = "capacity", "outage", "failover", "slow", "limits"

// The gateways and partitions of capacity and outage.
const activeGateways, sharedPartitions = 3, 12

// scaleOut measures several active gateways.
type scaleOut struct {
	gateway         string // binary
	rounds          int
	link            float64 // MB/s
	duration, lease time.Duration
	// gateways and partitions are those of limits.
	gateways, partitions int
	log                  io.Writer // for the gateways' output; nil: none
}

func runScaleOut(ctx context.Context, args []string, out io.Writer) error {
	var s scaleOut
	parts := map[string]func(context.Context, string, sink) error{
		capacityPart: s.capacity, outagePart: s.outage, failoverPart: s.failover, slowPart: s.slowFailover, limitsPart: s.limits,
	}
	only := []string{capacityPart, outagePart, failoverPart, slowPart, limitsPart}
	flags := flag.NewFlagSet("bench "+scaleOutCommand, flag.ContinueOnError)
	iggy := flags.String("iggy", "", "iggy-server binary, 0.8 or 0.9, for capacity, outage and failover")
	flags.StringVar(&s.gateway, "gateway", "", "kafka-gateway binary")
	flags.Func("only", "comma-separated measurements: capacity, outage, failover, slow, limits (default all)", oneOrMore(&only, parts))
	flags.IntVar(&s.rounds, "rounds", 3, "number of rounds of capacity, and of SIGTERM in outage")
	flags.Float64Var(&s.link, "link", 25, "MB/s that each gateway's client link carries in each direction, for capacity")
	flags.DurationVar(&s.duration, "duration", 5*time.Second, "duration of each phase of capacity and limits")
	flags.DurationVar(&s.lease, "lease", 10*time.Second, "iggy.lease_time of the gateways")
	flags.IntVar(&s.gateways, "gateways", 10, "number of gateways, for limits")
	flags.IntVar(&s.partitions, "partitions", 10_000, "number of partitions, for limits")
	verbose := flags.Bool("v", false, "print the gateways' logs")
	limit := flags.Duration("limit", 5*time.Minute, "time after which a measurement stops and prints the figures that it has")
	switch err := flags.Parse(args); {
	case errors.Is(err, flag.ErrHelp):
		return nil
	case err != nil:
		return err
	case s.gateway == "" || flags.NArg() > 0:
		return errors.New("scaleout requires -gateway, and takes no addresses")
	case *iggy == "" && slices.ContainsFunc(only, func(part string) bool { return part != slowPart && part != limitsPart }):
		return errors.New("capacity, outage and failover require -iggy")
	case s.rounds < 1 || s.link <= 0 || s.duration <= 0 || s.partitions < 1 || s.gateways < activeGateways:
		return errors.New("-rounds, -link, -duration and -partitions must be positive, and -gateways must be at least 3")
	}
	if *verbose {
		s.log = os.Stderr
	}
	quietSDK()
	for _, name := range only {
		rep := newReport(nil, s.rounds)
		bounded, cancel := context.WithTimeout(ctx, *limit)
		err := parts[name](bounded, *iggy, rep.sink(&target{name: name}))
		cancel()
		printMedians(out, name, rep)
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// printMedians writes the figures of a report with one target, and their range over the rounds.
func printMedians(out io.Writer, name string, rep *report) {
	tab := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	defer tab.Flush()
	fmt.Fprintf(tab, "\n%s\tunit\tmedian\trange\n", name)
	for _, r := range rep.rows() {
		fmt.Fprintf(tab, "%s\t%s\t%s\t", r.Figure, r.Unit, short(r.Median[name]))
		if values := r.Values[name]; len(values) > 1 {
			fmt.Fprintf(tab, "%s to %s", short(slices.Min(values)), short(slices.Max(values)))
		}
		fmt.Fprintln(tab)
	}
}
