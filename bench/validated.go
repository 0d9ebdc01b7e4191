package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/iggykafka/gateway/core/record"
)

const (
	validatedCommand = "validated"
	validatedPrefix  = "bench-validated-"
	validatedTopics  = 4
	// logLineSchema describes the values of logLines.
	logLineSchema = `{"type": "object", "required": ["level", "message"], "properties": {
		"level": {"enum": ["INFO", "WARN"]}, "message": {"type": "string", "pattern": "^[A-Z]+ /"},
		"labels": {"type": "object", "additionalProperties": {"type": "string", "maxLength": 63}}}}`
)

// validatedLoad has many producers send compressed batches to validated topics, while a bystander writes to a plain one.
type validatedLoad struct {
	producers  int
	batchBytes int // before compression
	duration   time.Duration
}

func runValidated(ctx context.Context, args []string, out io.Writer) error {
	var load validatedLoad
	cores := []int{2, 96}
	flags := flag.NewFlagSet("bench validated", flag.ContinueOnError)
	gateway := flags.String("gateway", "kafka-gateway", "the gateway's program")
	baseline := flags.String("baseline", "", "the program of an earlier build to compare with")
	flags.IntVar(&load.producers, "producers", 200, "number of producers")
	flags.IntVar(&load.batchBytes, "batch", 900_000, "bytes of a batch before compression")
	flags.DurationVar(&load.duration, "duration", 10*time.Second, "how long the producers begin new requests")
	flags.Func("gomaxprocs", "comma-separated values of the gateway's GOMAXPROCS (default 2,96)", positiveNumbers(&cores))
	rounds := flags.Int("rounds", 3, roundsHelp)
	switch err := flags.Parse(args); {
	case errors.Is(err, flag.ErrHelp):
		return nil
	case err != nil:
		return err
	case min(load.producers, load.batchBytes, *rounds) < 1:
		return errors.New("-producers, -batch and -rounds must be positive")
	}
	programs := programsToCompare(*gateway, *baseline)
	rep := newReport(programs, fairRounds(*rounds, programs))
	defer rep.print(out)
	for _, n := range cores {
		for round := range rep.rounds {
			for _, program := range inTurn(programs, round) {
				if err := load.measureProgram(ctx, program.shown, n, rep.sink(program)); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// programsToCompare returns the columns of a report. baseline may be empty.
func programsToCompare(gateway, baseline string) []*target {
	programs := []*target{{name: "A", shown: gateway}}
	if baseline != "" {
		programs = append(programs, &target{name: "B", shown: baseline})
	}
	return programs
}

// startValidating starts a gateway that validates some topics with a JSON schema.
func startValidating(ctx context.Context, program, topics, schema string, env ...string) (*localServer, error) {
	g, err := newLocalServer("gateway", program)
	if err != nil {
		return nil, err
	}
	file := filepath.Join(g.dir, "schema.json")
	if err := os.WriteFile(file, []byte(schema), 0o600); err != nil {
		g.stop()
		return nil, err
	}
	g.cmd.Env = append(os.Environ(), env...)
	g.cmd.Args = append(g.cmd.Args, "--listen", g.addr, "--admin.listen=", "--storage.sync=false",
		"--plugins.jsonschema.rules.bench.topics", topics, "--plugins.jsonschema.rules.bench.schema", file)
	return g, g.run(ctx, func() error { return g.ping(ctx) })
}

// measureProgram runs the load on a new gateway.
func (l validatedLoad) measureProgram(ctx context.Context, program string, cores int, put sink) error {
	label := fmt.Sprint("GOMAXPROCS=", cores)
	g, err := startValidating(ctx, program, validatedPrefix+"*", logLineSchema, label)
	if err != nil {
		return err
	}
	defer g.stop()
	return l.measure(ctx, g.target, func(figure, unit string, value float64) { put(label+" "+figure, unit, value) })
}

func (l validatedLoad) measure(ctx context.Context, t *target, put sink) error {
	const plainTopic = "bench-plain"
	bystander, err := t.client(kgo.DefaultProduceTopic(plainTopic), kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.ZstdCompression()))
	if err != nil {
		return err
	}
	defer bystander.Close()
	var topics []string
	for i := range validatedTopics {
		topics = append(topics, fmt.Sprint(validatedPrefix, i))
	}
	created, err := kadm.NewClient(bystander).CreateTopics(ctx, 1, 1, nil, append(topics, plainTopic)...)
	if err := cmp.Or(err, created.Error()); err != nil {
		return err
	}
	if err := produceSmallRecords(ctx, bystander, 1); err != nil {
		return err
	}

	codecs := []record.Codec{record.LZ4, record.Zstd, record.Gzip}
	var batches [][]byte
	for _, codec := range codecs {
		batches = append(batches, logLines(codec, l.batchBytes))
	}
	began, cpuBefore := time.Now(), t.cpu()
	shippers := logShippers{target: t, until: began.Add(l.duration)}
	var producers errgroup.Group
	for i := range l.producers {
		producers.Go(func() error { return shippers.ship(ctx, topics[i%len(topics)], batches[i%len(batches)]) })
	}
	var peak int64
	waits, err := timeEach(ctx, l.duration, bystanderPause, func() error {
		peak = max(peak, t.resident())
		return produceSmallRecords(ctx, bystander, 1)
	})
	if err := cmp.Or(producers.Wait(), err); err != nil {
		return err
	}
	megabytes := float64(shippers.stored.Load()) * float64(l.batchBytes) / 1e6
	put("validated", "MB/s", megabytes/time.Since(began).Seconds())
	put("server CPU", "ms/MB", (t.cpu()-cpuBefore).Seconds()*1e3/megabytes)
	put("peak RSS", "MiB", float64(max(peak, t.resident()))/(1<<20))
	put("closed connections", "", float64(shippers.closed.Load()))
	put("bystander p50", "ms", percentile(waits, 0.5))
	put("bystander's longest wait", "ms", percentile(waits, 1))
	return nil
}

// logShippers are producers that each repeat one batch, which takes them hardly any CPU time.
type logShippers struct {
	target         *target
	until          time.Time
	stored, closed atomic.Int64 // batches and connections
}

// ship is one producer. It connects again whenever the gateway has closed its connection.
func (s *logShippers) ship(ctx context.Context, topic string, batch []byte) error {
	req := produceRequestOf(topic, batch)
	for {
		if err := s.shipOnConnection(ctx, req); err != nil || s.ended(ctx) {
			return err
		}
	}
}

func (s *logShippers) shipOnConnection(ctx context.Context, req *kmsg.ProduceRequest) error {
	c, err := s.target.dial(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	for {
		resp, err := c.Call(req)
		if err != nil {
			s.closed.Add(1)
			return nil
		}
		if err := kerr.ErrorForCode(resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode); err != nil {
			return err
		}
		s.stored.Add(1)
		if s.ended(ctx) {
			return nil
		}
	}
}

func (s *logShippers) ended(ctx context.Context) bool {
	return ctx.Err() != nil || time.Now().After(s.until)
}

// produceRequestOf returns the request that writes a batch to a topic's first partition.
func produceRequestOf(topic string, batch []byte) *kmsg.ProduceRequest {
	return &kmsg.ProduceRequest{Version: 9, Acks: acksAll, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}},
	}}
}

// logLines returns a batch of JSON values that has about size bytes before compression.
func logLines(codec record.Codec, size int) []byte {
	var labels [][]byte
	for i := range 9 {
		labels = append(labels, fmt.Appendf(nil, `"app.example/label-%d": "orders-in-production"`, i))
	}
	var b record.Builder
	b.Begin(nil, record.Start{BaseTimestamp: time.Now().UnixMilli(), Codec: codec})
	for i := int32(0); i == 0 || b.Size() < size; i++ {
		value := fmt.Appendf(nil, `{"level": "INFO", "message": "GET /api/orders/%d 200", "labels": {%s}}`, i, bytes.Join(labels, []byte(", ")))
		b.Add(&record.Record{OffsetDelta: i, Value: value})
	}
	return b.Finish(-1)
}
