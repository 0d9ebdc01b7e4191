package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/iggykafka/gateway/app/cli"
)

// The names of the targets that are not the gateway under test.
const baselineName, kafkaName = "baseline", "Kafka"

const (
	// kibRecord is the size of a record's value, unless a row says otherwise.
	kibRecord = 1 << 10
	// networkBatch is the default of Kafka's Java producer.
	networkBatch = 16 << 10
)

// comparison runs the same loads on several servers in turn.
type comparison struct {
	options
	gateway, baseline string  // binaries
	kafka             *target // nil: none
	only              []string
	delay             time.Duration
	login             cli.Connection // to Kafka

	iggy  *localServer
	relay *relay
}

// comparisonRow is a value of -only.
type comparisonRow struct {
	name  string
	run   func(d comparison, ctx context.Context, t *target, put sink) error
	stock bool               // it runs the programs of -java and -librdkafka
	only  func(*target) bool // selects its targets; nil: all
}

func (d *comparison) warmUpKafka(ctx context.Context, address string, rows []comparisonRow) (err error) {
	d.kafka, err = newTarget(kafkaName, address, "", d.login)
	if err != nil {
		return err
	}
	d.kafka.find()
	unreported := *d
	unreported.options = d.forWarmUp()
	for i := 0; i < d.warmup && err == nil; i++ {
		err = unreported.round(ctx, fmt.Sprint("warm-up ", i+1), rows, []*target{d.kafka}, 0, discard)
	}
	return err
}

// runRounds runs an unreported round with little load, and then the reported ones.
func (d comparison) runRounds(ctx context.Context, rows []comparisonRow, targets []*target, rep *report) error {
	rep.rounds = fairRounds(d.rounds, targets)
	light := d
	light.options = d.forWarmUp()
	light.bytes = d.bytes / 8
	light.evict = d.evict / 8
	light.duration = d.duration / 8
	err := light.round(ctx, "warm-up", rows, targets, 0, discard)
	for i := 0; i < rep.rounds && err == nil; i++ {
		err = d.round(ctx, fmt.Sprint("round ", i+1), rows, targets, i, rep.sink)
	}
	return err
}

// round runs each row on all targets in turn, so that a drift in machine speed affects them alike.
func (d comparison) round(ctx context.Context, label string, rows []comparisonRow, targets []*target, number int, sinkFor func(*target) sink) error {
	for _, row := range rows {
		for _, t := range inTurn(targets, number) {
			if row.only != nil && !row.only(t) {
				continue
			}
			begin := time.Now()
			if err := row.run(d, ctx, t, sinkFor(t)); err != nil {
				return fmt.Errorf("%s against %s, %s: %w", row.name, t.name, label, err)
			}
			if wait(ctx, 150*time.Millisecond) { // a broker starts its cleanup after its response
				t.awaitIdle(ctx)
			}
			fmt.Fprintf(os.Stderr, "%s, %s, %s: %.1f s\n", row.name, label, t.name, time.Since(begin).Seconds())
		}
	}
	return nil
}

// iggyAddress returns where clients reach Iggy.
func (d comparison) iggyAddress() string {
	if d.relay != nil {
		return d.relay.address()
	}
	return d.iggy.addr
}

// meterIggy returns a function that reports a gateway's traffic with Iggy since now, for each byte of a topic.
func (d comparison) meterIggy(t *target) func(label string, bytes int64, put sink) {
	if t.iggyPID == 0 {
		return func(string, int64, sink) {}
	}
	m := d.iggy.startMeter()
	return func(label string, bytes int64, put sink) {
		put(label+", Iggy traffic", "B/B", float64(m.read().wire)/float64(bytes))
	}
}
