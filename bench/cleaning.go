package main

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	cleanedKeys    = 1000       // a compaction keeps the last record of each
	cleanedSegment = "16777216" // bytes
	deletions      = 20         // DeleteRecords requests, each of an equal part of the log
)

// cleaning measures the latency measurement's figures while the server is at
// rest, while it compacts a log of the throughput measurement's size, and while
// such a log is deleted from its start.
func cleaning(ctx context.Context, t *target, o options, put sink) error {
	topic, err := freshTopic(ctx, t, 1)
	if err != nil {
		return err
	}
	defer topic.drop(ctx)
	cl, err := t.client(kgo.DefaultProduceTopic(topic.name), kgo.ProducerLinger(5*time.Millisecond),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(100_000), kgo.MaxBufferedBytes(64<<20))
	if err != nil {
		return err
	}
	defer cl.Close()
	c := &cleaned{topic: topic, producer: cl}
	during := func(what string) error {
		cpu, begin := t.cpu(), time.Now()
		err := latency(ctx, t, o, func(figure, unit string, v float64) { put(figure+", "+what, unit, v) })
		if t.pid != 0 {
			put("server CPU a second, "+what, "ms", float64((t.cpu()-cpu).Milliseconds())/time.Since(begin).Seconds())
		}
		return err
	}
	if err := c.set(ctx, "cleanup.policy", "delete", "segment.bytes", cleanedSegment); err != nil {
		return err
	}
	if err := c.fill(ctx, o.bytes); err != nil {
		return err
	}
	if err := during("nothing else"); err != nil {
		return err
	}
	if err := c.set(ctx, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0.01"); err != nil {
		return err
	}
	before := c.size(ctx)
	if err := during("while a log is compacted"); err != nil {
		return err
	}
	put("compacted meanwhile", "MB", float64(before-c.size(ctx))/1e6)
	if err := c.set(ctx, "cleanup.policy", "delete"); err != nil {
		return err
	}
	if err := c.fill(ctx, o.bytes); err != nil {
		return err
	}
	deleted := make(chan error, 1)
	go func() { deleted <- c.delete(ctx, o.duration) }()
	err = during("while records are deleted")
	if failed := <-deleted; failed != nil {
		return failed
	}
	return err
}

// cleaned is a log that is cleaned.
type cleaned struct {
	*topic
	producer *kgo.Client
}

// set changes configs, given as keys and values.
func (c *cleaned) set(ctx context.Context, pairs ...string) error {
	var changes []kadm.AlterConfig
	for i := 0; i < len(pairs); i += 2 {
		changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: pairs[i], Value: &pairs[i+1]})
	}
	return retry(ctx, func() error {
		done, err := c.admin.AlterTopicConfigs(ctx, changes, c.name)
		for _, d := range done {
			if d.Err != nil {
				return fmt.Errorf("alter configs of topic %s: %w", d.Name, d.Err)
			}
		}
		return err
	})
}

// fill writes so many bytes of records of 1 KiB under few keys.
func (c *cleaned) fill(ctx context.Context, bytes int64) error {
	value := make([]byte, 1<<10)
	return produceAll(ctx, c.producer, bytes>>10, func(i int64) *kgo.Record {
		return &kgo.Record{Key: fmt.Append(nil, "key-", i%cleanedKeys), Value: value}
	})
}

// size is what the log takes on the server's disk, or 0.
func (c *cleaned) size(ctx context.Context) (n int64) {
	var topics kadm.TopicsSet
	topics.Add(c.name, 0)
	dirs, err := c.admin.DescribeAllLogDirs(ctx, topics)
	if err != nil {
		return 0
	}
	dirs.Each(func(d kadm.DescribedLogDir) { n += d.Size() })
	return n
}

// delete deletes the log part by part, spread over a time.
func (c *cleaned) delete(ctx context.Context, over time.Duration) error {
	starts, err := c.offsets(ctx, c.admin.ListStartOffsets)
	if err != nil {
		return err
	}
	ends, err := c.ends(ctx)
	if err != nil {
		return err
	}
	tick := time.NewTicker(max(over/deletions, time.Millisecond))
	defer tick.Stop()
	for i := int64(1); i <= deletions; i++ {
		var to kadm.Offsets
		to.Add(kadm.Offset{Topic: c.name, At: starts[0] + (ends[0]-starts[0])*i/deletions})
		err := retry(ctx, func() error {
			deleted, err := c.admin.DeleteRecords(ctx, to)
			return cmp.Or(err, deleted.Error())
		})
		if err != nil {
			return err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
