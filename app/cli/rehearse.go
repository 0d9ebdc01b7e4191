package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/app/internal/terminal"
	"github.com/iggykafka/gateway/internal/health/rehearsal"
	"github.com/iggykafka/gateway/internal/health/rehearsal/anomaly"
)

// This file has the command "rehearse". Package rehearsal runs the clients and judges the result, while the operator
// causes a fault in the cluster.

// progressLineEvery is the interval between progress lines if standard error is not a terminal.
const progressLineEvery = 30 * time.Second

func rehearse(o *options) *cobra.Command {
	c := &cobra.Command{
		Use: "rehearse", Short: "Check that nothing is lost while you break something", Args: none,
		Long: "Run an idempotent producer, a transactional producer and a consumer group on a temporary\n" +
			"topic, while you break and repair a part of the cluster. Then report what was lost,\n" +
			"duplicated, reordered or wrongly visible. Ctrl-C starts that check early. The command\n" +
			"causes no fault itself. The exit code is 0 only if it saw an interruption, then progress,\n" +
			"and no anomaly. If your fault interrupts nothing, send the command SIGUSR1 to report it.",
		Example: "  kafka-gateway rehearse --profile staging\n" +
			"  kafka-gateway rehearse --duration 1h --replicas 3 --set min.insync.replicas=2 --json",
	}
	var config rehearsal.Config
	c.Flags().DurationVar(&config.Duration, "duration", 10*time.Minute, "how long the clients run, up to 24h; a longer run writes more slowly")
	c.Flags().DurationVar(&config.Wait, "wait", 5*time.Minute, "how long to wait at the end for the cluster to recover")
	c.Flags().StringVar(&config.Prefix, "prefix", "rehearsal-", "start of the name of the topic, the group and the transactional ID")
	c.Flags().Int16VarP(&config.Replicas, "replicas", "r", -1, "replication factor; -1 uses the cluster's default")
	set := c.Flags().StringArray("set", nil, "topic config to set, as NAME=VALUE; may be repeated")
	c.RunE = func(c *cobra.Command, _ []string) (err error) {
		switch {
		case config.Duration <= 0 || config.Duration > rehearsal.MaxDuration:
			return UsageError{errors.New("--duration must be above 0, and at most 24h")}
		case config.Wait <= 0 || o.timeout <= 0:
			return UsageError{errors.New("--wait and --timeout must be above 0")}
		case config.Replicas == 0 || config.Replicas < -1:
			return UsageError{errors.New("--replicas must be above 0, or -1")}
		}
		if config.Configs, err = parseSetFlags(*set); err != nil {
			return err
		}
		o.runningCommand, config.Timeout = c, o.timeout
		report, err := o.runRehearsal(c, config)
		if err != nil {
			return escaped(o.explainError(c, err))
		}
		if err := o.print(c.OutOrStdout(), rehearsalReport(report)); err != nil || report.Verdict == rehearsal.Passed {
			return err
		}
		return fmt.Errorf("the rehearsal did not pass: its verdict is %q", report.Verdict)
	}
	return c
}

// runRehearsal connects, and shows the events and the progress on standard error.
func (o *options) runRehearsal(c *cobra.Command, config rehearsal.Config) (rehearsal.Report, error) {
	attempt, err := o.connection.newAttempt(c.Context())
	if err != nil {
		return rehearsal.Report{}, err
	}
	addresses := o.addresses(attempt.properties)
	ctx, cancel := context.WithTimeout(c.Context(), o.timeout)
	defer cancel()
	client, err := attempt.connect(ctx, addresses, nil) // for its advice on wrong settings
	if err != nil {
		return rehearsal.Report{}, err
	}
	client.Close()
	config.NewClient = func(opts ...kgo.Opt) (*kgo.Client, error) { return attempt.newClient(addresses, nil, opts...) }

	status := terminal.StartProgress(c.ErrOrStderr(), "rehearsing")
	defer status.Stop()
	log, logged, onTerminal := status.Above(c.ErrOrStderr()), time.Now(), terminal.Is(c.ErrOrStderr())
	config.Log = func(event string) {
		logged = time.Now()
		fmt.Fprintln(log, logged.Format(time.TimeOnly), printableMessage(event))
	}
	config.Progress = func(done rehearsal.Counts) {
		status.Note(describeCounts(done))
		if !onTerminal && time.Since(logged) >= progressLineEvery {
			config.Log("So far: " + describeCounts(done) + ".")
		}
	}

	faults := make(chan os.Signal, 1)
	config.HowToReport = notifyOfFaults(faults)
	defer signal.Stop(faults)
	config.FaultReported = func() bool {
		select {
		case <-faults:
			return true
		default:
			return false
		}
	}

	attended, stop := untilTerminalCloses(c.Context())
	defer stop()
	return rehearsal.Run(attended, config)
}

// untilTerminalCloses returns a context that also ends on SIGHUP, unless that signal is ignored, as under nohup. By
// default, SIGHUP would kill the process before the rehearsal has deleted its topic. So would a write to a pipe
// whose reader is gone, so SIGPIPE is caught too.
func untilTerminalCloses(ctx context.Context) (_ context.Context, stop func()) {
	// SIGPIPE must not end the context, because a write to a failed broker's connection raises it too.
	brokenPipe := make(chan os.Signal, 1)
	signal.Notify(brokenPipe, syscall.SIGPIPE)
	stopHangups := func() {}
	if !signal.Ignored(syscall.SIGHUP) {
		ctx, stopHangups = signal.NotifyContext(ctx, syscall.SIGHUP)
	}
	return ctx, func() {
		stopHangups()
		signal.Stop(brokenPipe)
	}
}

func describeCounts(done rehearsal.Counts) string {
	comma := func(n int) string { return humanize.Comma(int64(n)) }
	return fmt.Sprintf("%s written, %s read, %s transactions", comma(done.Acknowledged), comma(done.Consumed), comma(done.Transactions))
}

type rehearsalReport rehearsal.Report

// wronglyVisible are the kinds of anomaly in which a consumer received what it must not.
var wronglyVisible = []anomaly.Kind{anomaly.AbortedRead, anomaly.PartialTransaction, anomaly.Phantom}

func (r rehearsalReport) table(t *table) {
	count := func(kinds ...anomaly.Kind) string {
		n := 0
		for _, f := range r.Anomalies {
			if slices.Contains(kinds, f.Kind) {
				n += f.Count
			}
		}
		switch {
		case r.Complete:
			return fmt.Sprint(n)
		case n > 0:
			return fmt.Sprint("at least ", n)
		}
		return "unknown"
	}
	t.row("Records", describeCounts(r.Counts))
	for _, i := range r.Interruptions {
		t.row("Interruption", i.Time.Format(time.TimeOnly)+": "+i.Cause)
	}
	t.row("Longest pause", fmt.Sprintf("writes %v, transactions %v, consumer %v", r.LongestPause.Writes, r.LongestPause.Transactions, r.LongestPause.Consumer))
	t.row("Lost", count(anomaly.Lost))
	t.row("Duplicated", count(anomaly.Duplicated))
	t.row("Reordered", count(anomaly.Reordered))
	t.row("Wrongly visible", count(wronglyVisible...))
	t.row("Verdict", strings.ToUpper(string(r.Verdict))+": "+r.Reason)
	if len(r.Anomalies) > 0 {
		t.gap()
		t.row("ANOMALY", "COUNT", "EXAMPLE")
	}
	for _, f := range r.Anomalies {
		t.row(f.Kind, f.Count, f.Examples[0])
	}
}
