package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"text/tabwriter"
	"time"
)

const scaleOutCommand = "scaleout"

const activeGateways, sharedPartitions = 3, 12

// scaleOut measures the failover of several active gateways, and of a standby pair.
type scaleOut struct {
	gateway string // binary
	lease   time.Duration
	log     io.Writer // for the gateways' output; nil: none
}

func runScaleOut(ctx context.Context, args []string, out io.Writer) error {
	var s scaleOut
	flags := flag.NewFlagSet("bench "+scaleOutCommand, flag.ContinueOnError)
	iggy := flags.String("iggy", "", "iggy-server binary")
	flags.StringVar(&s.gateway, "gateway", "", "kafka-gateway binary")
	flags.DurationVar(&s.lease, "lease", 10*time.Second, "iggy.lease_time of the gateways")
	verbose := flags.Bool("v", false, "print the gateways' logs")
	limit := flags.Duration("limit", 10*time.Minute, "time after which bench stops and prints the figures that it has")
	switch err := flags.Parse(args); {
	case errors.Is(err, flag.ErrHelp):
		return nil
	case err != nil:
		return err
	case *iggy == "" || s.gateway == "" || flags.NArg() > 0:
		return errors.New("scaleout requires -iggy and -gateway, and takes no addresses")
	}
	if *verbose {
		s.log = os.Stderr
	}
	ctx, cancel := context.WithTimeout(ctx, *limit)
	defer cancel()
	tab := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	defer tab.Flush()
	return s.failover(ctx, *iggy, func(figure, unit string, value float64) {
		fmt.Fprintf(tab, "%s\t%s %s\n", figure, short(value), unit)
	})
}
