package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/iggykafka/gateway/app/cli"
)

const dataPathCommand = "datapath"

// The names of its targets.
const gatewayName, baselineName, nativeName, relayedName, kafkaName = "gateway", "baseline", "native", "native+relay", "Kafka"

// dataPath compares gateways on Iggy with each other, with a native client and with Kafka.
type dataPath struct {
	options
	gateway, baseline string  // binaries
	kafka             *target // nil: none
	only              []string
	networkBytes      int64
	wide              int // partitions of newPartitions
	delay             time.Duration
	login             cli.Connection // to Kafka

	// These belong to the current Iggy server.
	iggy  *localServer
	relay *relay
}

// dataPathRow is a value of -only.
type dataPathRow struct {
	name string
	run  func(d dataPath, ctx context.Context, t *target, put sink) error
	// relayed rows reach Iggy through the relay. The others also run on Kafka.
	relayed bool
	native  bool // it also runs on the native client, directly and behind the copying relay
	stock   bool // it runs the programs of -java and -librdkafka
}

var dataPathRows = []dataPathRow{
	{name: "produce", run: dataPath.fewPartitions, relayed: true},
	{name: "partitions", run: dataPath.manyPartitions, relayed: true},
	{name: "latency", run: withAndWithoutDelay(latency), relayed: true},
	{name: "transactions", run: withAndWithoutDelay(transactions), relayed: true},
	{name: preparedBatches, run: throughputOf(preparedBatches), native: true},
	{name: libraryClient, run: throughputOf(libraryClient)},
	{name: "tail", run: dataPath.tail},
	{name: "zstd", run: dataPath.compressed},
}

func runDataPath(ctx context.Context, args []string, out io.Writer) error {
	d := dataPath{options: defaults()}
	d.partition, d.sizes, d.acks = 4, []int{dataPathRecord}, []string{"all"}
	rows := map[string]bool{}
	for _, row := range dataPathRows {
		rows[row.name] = true
	}
	var servers []string
	flags := flag.NewFlagSet("bench "+dataPathCommand, flag.ContinueOnError)
	flags.Func("iggy", "iggy-server binary, 0.8 or 0.9; may be repeated", func(s string) error { servers = append(servers, s); return nil })
	flags.StringVar(&d.gateway, "gateway", "", "kafka-gateway binary")
	flags.StringVar(&d.baseline, "baseline", "", "another kafka-gateway binary to compare it with")
	kafka := flags.String("kafka", "", "address of a Kafka broker on this machine")
	flags.Func("only", "comma-separated rows: produce, partitions, latency, transactions, prepared, library, tail, zstd (default all)", oneOrMore(&d.only, rows))
	flags.IntVar(&d.rounds, "rounds", 3, "number of reported rounds")
	flags.IntVar(&d.warmup, "warmup", 3, "number of unreported rounds on Kafka")
	flags.Int64Var(&d.bytes, "bytes", d.bytes, "bytes to write for prepared and library, twice those for tail, and four times those for zstd")
	flags.Int64Var(&d.networkBytes, "network-bytes", 48<<20, "bytes to write for produce and partitions, with and again without delay")
	flags.Int64Var(&d.evict, "evict", 96<<20, "bytes to write to another topic before consuming, for partitions and zstd")
	flags.DurationVar(&d.duration, "duration", 1500*time.Millisecond, "duration of latency and transactions, with and again without delay")
	flags.DurationVar(&d.delay, "delay", 2*time.Millisecond, "delay of Iggy's responses in the relay")
	flags.IntVar(&d.clients, "clients", 1, "number of concurrent producers, then consumers, for prepared and library; 1 to 4")
	limit := flags.Duration("limit", 15*time.Minute, "time after which bench stops and prints the figures that it has")
	switch err := flags.Parse(args); {
	case errors.Is(err, flag.ErrHelp):
		return nil
	case err != nil:
		return err
	case len(servers) == 0 || d.gateway == "" || flags.NArg() > 0:
		return errors.New("datapath requires -iggy and -gateway, and takes no addresses")
	case d.rounds < 1 || d.bytes < 1 || d.networkBytes < 1 || d.delay <= 0 || d.clients < 1 || d.clients > d.partition:
		return errors.New("-rounds, -bytes, -network-bytes and -delay must be positive, and -clients must be between 1 and 4")
	}
	ctx, cancel := context.WithTimeout(ctx, *limit)
	defer cancel()
	if *kafka != "" {
		if err := d.warmUpKafka(ctx, *kafka, d.rows(false)); err != nil {
			return err
		}
	}
	for _, binary := range servers {
		if err := d.compareOn(ctx, binary, out); err != nil {
			return err
		}
	}
	return nil
}

func (d *dataPath) warmUpKafka(ctx context.Context, address string, rows []dataPathRow) (err error) {
	if d.kafka, err = newTarget(kafkaName, address, "", d.login); err != nil {
		return err
	}
	d.kafka.find()
	for i := 0; i < d.warmup && err == nil; i++ {
		err = d.round(ctx, fmt.Sprint("warm-up ", i+1), rows, []*target{d.kafka}, 0, discard)
	}
	return err
}

// rows returns the selected rows of one kind.
func (d dataPath) rows(relayed bool) []dataPathRow {
	return slices.DeleteFunc(slices.Clone(dataPathRows), func(row dataPathRow) bool {
		return row.relayed != relayed || d.only != nil && !slices.Contains(d.only, row.name)
	})
}

// compareOn runs all rows on one Iggy server. After an error, it still prints the figures so far.
func (d dataPath) compareOn(ctx context.Context, binary string, out io.Writer) (err error) {
	if d.iggy, err = startIggy(ctx, binary); err != nil {
		return err
	}
	defer d.iggy.stop()
	if d.relay, err = startRelay(ctx, d.iggy.addr); err != nil {
		return err
	}
	defer d.relay.close()
	rep := newReport(nil, d.rounds)
	defer d.print(out, rep)
	if err := d.compare(ctx, d.rows(true), d.relay.address(), nil, rep); err != nil {
		return err
	}
	copying, err := startCopyRelay(ctx, d.iggy)
	if err != nil {
		return err
	}
	defer copying.stop()
	references := []*target{d.iggy.target, copying.target}
	if d.kafka != nil {
		references = append(references, d.kafka)
	}
	return d.compare(ctx, d.rows(false), d.iggy.addr, references, rep)
}

// compare starts the gateways on an address of Iggy, and runs rows on them and on the references.
func (d dataPath) compare(ctx context.Context, rows []dataPathRow, iggy string, references []*target, rep *report) error {
	if len(rows) == 0 {
		return nil
	}
	var targets []*target
	for _, g := range []struct{ name, binary string }{{gatewayName, d.gateway}, {baselineName, d.baseline}} {
		if g.binary == "" {
			continue
		}
		s, err := startGateway(ctx, g.name, g.binary, iggy)
		if err != nil {
			return err
		}
		defer s.stop()
		s.iggyPID, targets = d.iggy.pid, append(targets, s.target)
	}
	return d.runRounds(ctx, rows, append(targets, references...), rep)
}

// runRounds runs an unreported round with little load, and then the reported ones.
func (d dataPath) runRounds(ctx context.Context, rows []dataPathRow, targets []*target, rep *report) error {
	light := d
	light.bytes, light.networkBytes, light.evict, light.duration = d.bytes/8, d.networkBytes/8, d.evict/8, d.duration/8
	light.wide = (d.wide + 7) / 8
	err := light.round(ctx, "warm-up", rows, targets, 0, discard)
	for i := 0; i < d.rounds && err == nil; i++ {
		err = d.round(ctx, fmt.Sprint("round ", i+1), rows, targets, i, rep.sink)
	}
	return err
}

// round runs each row on all targets in turn, so that a drift in machine speed affects them alike.
func (d dataPath) round(ctx context.Context, label string, rows []dataPathRow, targets []*target, number int, sinkFor func(*target) sink) error {
	for _, row := range rows {
		targets := slices.DeleteFunc(slices.Clone(targets), func(t *target) bool { return t.iggy != nil && !row.native })
		if len(targets) == 0 {
			continue
		}
		for _, t := range inTurn(targets, number) {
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
