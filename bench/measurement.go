package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

// measurement is one thing that bench can measure.
type measurement struct {
	name string
	run  func(ctx context.Context, t *target, o options, put sink) error
	// cold disables warm-up rounds, for a measurement that they would falsify.
	cold bool
	// optIn keeps a measurement that needs extra setup out of the default run.
	optIn bool
}

// measurements lists all measurements in the order in which they run.
//
// idle is cold because it reports memory: a server reuses what an earlier round allocated, and its
// growth would look too small. startup starts a new process in every round, so there is nothing to warm up.
func measurements() []measurement {
	return []measurement{
		{name: "throughput", run: throughput},
		{name: "latency", run: latency},
		{name: "transactions", run: transactions, optIn: true},
		{name: "waits", run: waits, optIn: true},
		{name: "upkeep", run: upkeep, optIn: true},
		{name: "topics", run: topicLives, optIn: true},
		{name: "jobs", run: jobs, optIn: true},
		{name: "backlog", run: readBacklogs, optIn: true},
		{name: "joins", run: joins, optIn: true},
		{name: "stock", run: stock, optIn: true},
		{name: "overload", run: overload, optIn: true},
		{name: "idle", run: idleConnections, cold: true},
		{name: "startup", run: startup, cold: true, optIn: true},
	}
}

func names() []string {
	var out []string
	for _, m := range measurements() {
		out = append(out, m.name)
	}
	return out
}

// choose returns the measurements that the flag -only selects.
func choose(only string) ([]measurement, error) {
	all := measurements()
	if only == "" {
		return slices.DeleteFunc(all, func(m measurement) bool { return m.optIn }), nil
	}
	var out []measurement
	for name := range strings.SplitSeq(only, ",") {
		i := slices.IndexFunc(all, func(m measurement) bool { return m.name == name })
		if i < 0 {
			return nil, fmt.Errorf("unknown measurement %q; choose from %s", name, strings.Join(names(), ", "))
		}
		out = append(out, all[i])
	}
	return out, nil
}

// runRounds runs the warm-up rounds and then the reported rounds. Every round
// visits each of the report's targets once. Warm-up rounds let a server with a JIT
// compiler, such as Kafka, reach its steady speed; their results are discarded.
func (m measurement) runRounds(ctx context.Context, o options, rep *report, progress io.Writer) error {
	round := func(label string, number int, o options, sinkFor func(*target) sink) error {
		for _, t := range inTurn(rep.targets, number) {
			t.find()
			fmt.Fprintf(progress, "%s, %s, %s (%s)\n", m.name, label, t.name, t.shown)
			if err := m.run(ctx, t, o, sinkFor(t)); err != nil {
				return fmt.Errorf("%s against %s, %s: %w", m.name, t.shown, label, err)
			}
			// The server's cleanup must not slow the next round down. A broker starts it after its response.
			if t.pid != 0 && len(rep.targets) > 1 && wait(ctx, 150*time.Millisecond) {
				t.awaitIdle(ctx)
			}
		}
		return nil
	}
	warmup := o.warmup
	if m.cold {
		warmup = 0
	}
	for i := range warmup {
		if err := round(fmt.Sprintf("warm-up %d", i+1), 0, o.forWarmUp(), discard); err != nil {
			return err
		}
	}
	for i := range o.rounds {
		if err := round(fmt.Sprintf("round %d", i+1), i, o, rep.sink); err != nil {
			return err
		}
	}
	return nil
}

// discard returns a sink that drops a target's results.
func discard(*target) sink { return func(string, string, float64) {} }
