package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/iggykafka/gateway/core/record"
)

const (
	filteredCommand = "filtered"
	// filteredTopic is one whose records examples/recordfilter changes.
	filteredTopic = "customers-bench"
	// newestBatchBytes is the size of the producer's batches before compression.
	newestBatchBytes = 50_000
)

// filteredLoad has many consumers read a topic's backlog through a filter that changes records. Beside them, one client
// produces to that topic through validation, which is a filter too, and one fetches only the batch after the backlog.
type filteredLoad struct {
	readers      int
	batchBytes   int   // of the backlog, before compression
	backlogBytes int32 // as stored; each fetch asks for all of them
	duration     time.Duration
}

func runFiltered(ctx context.Context, args []string, out io.Writer) error {
	load := filteredLoad{backlogBytes: 1 << 20} // the clients' default for one partition of a fetch
	sizes := []int{900_000, 1000}
	flags := flag.NewFlagSet("bench filtered", flag.ContinueOnError)
	gateway := flags.String("gateway", "recordfilter", "the program of examples/recordfilter")
	baseline := flags.String("baseline", "", "that program from an earlier build, to compare with")
	flags.IntVar(&load.readers, "readers", 24, "number of consumers that read the backlog")
	flags.DurationVar(&load.duration, "duration", 5*time.Second, "how long the clients begin new requests")
	flags.Func("batch", "comma-separated bytes of the backlog's batches before compression (default 900000,1000)", positiveNumbers(&sizes))
	rounds := flags.Int("rounds", 3, roundsHelp)
	switch err := flags.Parse(args); {
	case errors.Is(err, flag.ErrHelp):
		return nil
	case err != nil:
		return err
	case min(load.readers, *rounds) < 1:
		return errors.New("-readers and -rounds must be positive")
	}
	programs := programsToCompare(*gateway, *baseline)
	rep := newReport(programs, fairRounds(*rounds, programs))
	defer rep.print(out)
	for _, size := range sizes {
		load.batchBytes = size
		for round := range rep.rounds {
			for _, program := range inTurn(programs, round) {
				if err := load.measureProgram(ctx, program.shown, rep.sink(program)); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// measureProgram runs the load on a new gateway.
func (l filteredLoad) measureProgram(ctx context.Context, program string, put sink) error {
	g, err := startValidating(ctx, program, filteredTopic, `{"required": ["email"]}`)
	if err != nil {
		return err
	}
	defer g.stop()
	label := fmt.Sprintf("batches of %d B: ", l.batchBytes)
	return l.measure(ctx, g.target, func(figure, unit string, value float64) { put(label+figure, unit, value) })
}

func (l filteredLoad) measure(ctx context.Context, t *target, put sink) error {
	newest := customers(newestBatchBytes)
	newestOffset, err := l.fill(ctx, t, newest)
	if err != nil {
		return err
	}
	var (
		clients           errgroup.Group
		read              atomic.Int64 // records
		produces, fetches []float64
		peak              int64
	)
	began := time.Now()
	for range l.readers {
		clients.Go(func() error {
			_, err := l.repeat(ctx, t, 0, func(c *conn) error {
				batches, err := fetchCustomers(c, 0, l.backlogBytes)
				read.Add(record.Count(batches))
				return err
			})
			return err
		})
	}
	clients.Go(func() (err error) {
		produces, err = l.repeat(ctx, t, bystanderPause, func(c *conn) error {
			_, err := produceCustomers(c, newest)
			return err
		})
		return err
	})
	clients.Go(func() (err error) {
		fetches, err = l.repeat(ctx, t, bystanderPause, func(c *conn) error {
			_, err := fetchCustomers(c, newestOffset, 1)
			return err
		})
		return err
	})
	clients.Go(func() error {
		for time.Since(began) < l.duration && wait(ctx, bystanderPause) {
			peak = max(peak, t.resident())
		}
		return nil
	})
	if err := clients.Wait(); err != nil {
		return err
	}
	put("backlog", "records/s", float64(read.Load())/time.Since(began).Seconds())
	put("producer's longest wait", "ms", percentile(produces, 1))
	put("newest batch's longest wait", "ms", percentile(fetches, 1))
	put("peak RSS", "MiB", float64(max(peak, t.resident()))/(1<<20))
	return nil
}

// repeat is timeEach on a connection of its own.
func (l filteredLoad) repeat(ctx context.Context, t *target, pause time.Duration, call func(*conn) error) ([]float64, error) {
	c, err := t.dial(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return timeEach(ctx, l.duration, pause, func() error { return call(c) })
}

// fill creates the topic with its backlog and one newer batch, whose offset it returns.
func (l filteredLoad) fill(ctx context.Context, t *target, newest []byte) (offset int64, _ error) {
	admin, err := t.client()
	if err != nil {
		return 0, err
	}
	defer admin.Close()
	if _, err := kadm.NewClient(admin).CreateTopic(ctx, 1, 1, nil, filteredTopic); err != nil {
		return 0, err
	}
	c, err := t.dial(ctx)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	batch := customers(l.batchBytes)
	for stored := 0; stored < int(l.backlogBytes); stored += len(batch) {
		if _, err := produceCustomers(c, batch); err != nil {
			return 0, err
		}
	}
	offset, err = produceCustomers(c, newest)
	if err != nil {
		return 0, err
	}
	fetched, err := fetchCustomers(c, offset, 1)
	if err == nil && bytes.HasSuffix(fetched, newest[record.HeaderSize:]) {
		return 0, fmt.Errorf("%s does not change fetched records: build the program in examples/recordfilter", t.shown)
	}
	return offset, err
}

func produceCustomers(c *conn, batch []byte) (offset int64, _ error) {
	resp, err := c.Call(produceRequestOf(filteredTopic, batch))
	if err != nil {
		return 0, err
	}
	result := resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	return result.BaseOffset, kerr.ErrorForCode(result.ErrorCode)
}

func fetchCustomers(c *conn, offset int64, maxBytes int32) (batches []byte, _ error) {
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.FetchOffset, partition.PartitionMaxBytes = offset, maxBytes
	req := kmsg.NewPtrFetchRequest()
	req.Version = 12
	req.Topics = []kmsg.FetchRequestTopic{{Topic: filteredTopic, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
	resp, err := c.Call(req)
	if err != nil {
		return nil, err
	}
	result := resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
	return result.RecordBatches, kerr.ErrorForCode(result.ErrorCode)
}

// customers returns an lz4 batch of JSON values that has about size bytes before compression.
func customers(size int) []byte {
	notes := strings.Repeat("Prefers delivery in the morning. ", 13)
	var b record.Builder
	b.Begin(nil, record.Start{BaseTimestamp: time.Now().UnixMilli(), Codec: record.LZ4})
	for i := int32(0); i == 0 || b.Size() < size; i++ {
		value := fmt.Appendf(nil, `{"id": %d, "email": "%s@example.com", "notes": %q}`, i, rand.Text(), notes)
		b.Add(&record.Record{OffsetDelta: i, Value: value})
	}
	return b.Finish(-1)
}
