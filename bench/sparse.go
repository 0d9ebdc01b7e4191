package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// sparseValue is printable, so that a console consumer prints it as one line.
var sparseValue = strings.Repeat("0123456789", 10)

// sparse measures what one consumer of many partitions costs when only a few of them receive records.
// It first measures the servers without a consumer.
func sparse(ctx context.Context, t *target, o options, put sink) error {
	n, err := o.pacedRecords()
	if err != nil {
		return err
	}
	topic, err := freshTopic(ctx, t, o.partition)
	if err != nil {
		return err
	}
	defer topic.drop(ctx)
	producer, err := t.client(kgo.DefaultProduceTopic(topic.name), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return err
	}
	defer producer.Close()
	active := min(o.active, o.partition)
	record := func(i int) *kgo.Record {
		return &kgo.Record{Partition: int32(i % active * (o.partition / active)), Value: []byte(sparseValue)}
	}
	if err := produceAll(ctx, producer, int64(active), func(i int64) *kgo.Record { return record(int(i)) }); err != nil {
		return err
	}
	t.awaitIdle(ctx)
	m := t.startMeter(nil)
	wait(ctx, o.duration/4)
	baseline := m.read()

	notConsumer := trafficTo(t.port())
	consumer := startSparseConsumer(ctx, t, topic.name, o.consumer)
	defer consumer.stop()
	if err := consumer.await(active); err != nil {
		return err
	}
	wait(ctx, o.rest) // the consumer has its first records, but may still be looking up offsets
	m = t.startMeter(notConsumer)
	if err := producePaced(ctx, producer, o.rate, n, func(i int, _ time.Time) *kgo.Record { return record(i) }); err != nil {
		return err
	}
	if err := consumer.await(active + n); err != nil {
		return err
	}
	used := m.read()

	label := fmt.Sprintf("%d partitions at %d/s", o.partition, o.rate)
	if used.wire > 0 {
		put(label+" consumer traffic", "MB", float64(used.wire)/1e6)
	}
	used.putServerCPU(label, "% of a core", 100/used.elapsed.Seconds(), put)
	baseline.putServerCPU(fmt.Sprintf("%d partitions without load", o.partition), "% of a core", 100/baseline.elapsed.Seconds(), put)
	return nil
}

// sparseConsumer counts the records that a consumer receives in the background.
type sparseConsumer struct {
	ctx      context.Context // its cause is the consumer's error
	stop     func()
	received atomic.Int64
}

// startSparseConsumer consumes a whole topic with a command, or with franz-go if the command is empty.
func startSparseConsumer(ctx context.Context, t *target, topic, command string) *sparseConsumer {
	ctx, cancel := context.WithCancelCause(ctx)
	var running sync.WaitGroup
	c := &sparseConsumer{ctx: ctx, stop: func() { cancel(nil); running.Wait() }}
	running.Go(func() {
		if command == "" {
			cancel(c.runFranz(t, topic))
		} else {
			cancel(c.runCommand(strings.NewReplacer("{address}", t.addr, "{topic}", topic).Replace(command)))
		}
	})
	return c
}

// runFranz uses a fetch session if the server offers one.
func (c *sparseConsumer) runFranz(t *target, topic string) error {
	cl, err := t.client(kgo.ConsumeTopics(topic), kgo.FetchMaxWait(fetchMaxWait))
	if err != nil {
		return err
	}
	defer cl.Close()
	for {
		fetches := cl.PollFetches(c.ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		c.received.Add(int64(fetches.NumRecords()))
	}
}

// runCommand counts the lines of the command's output that are record values.
func (c *sparseConsumer) runCommand(line string) error {
	cmd, err := command(c.ctx, line)
	if err != nil {
		return err
	}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("-consumer: %w", err)
	}
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if lines.Text() == sparseValue {
			c.received.Add(1)
		}
	}
	return fmt.Errorf("-consumer: %w", cmp.Or(cmd.Wait(), errors.New("the command exited")))
}

// await waits until the consumer has received n records in all.
func (c *sparseConsumer) await(n int) error {
	ctx, cancel := context.WithTimeout(c.ctx, retryTimeout)
	defer cancel()
	for c.received.Load() < int64(n) {
		if !wait(ctx, 5*time.Millisecond) {
			return fmt.Errorf("consumed %d of %d records: %w", c.received.Load(), n, context.Cause(ctx))
		}
	}
	return nil
}
