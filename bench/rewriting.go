package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"
)

// rewriting measures the throughput of a topic on an idle gateway, and while that rewrites another topic with
// -bytes of live data again and again. The gateway needs Iggy 0.9 or later, and a short iggy.compaction.interval.
func rewriting(ctx context.Context, t *target, o options, put sink) error {
	topic, err := createTopic(ctx, t, 1, (*topic).createRewritten)
	if err != nil {
		return err
	}
	defer topic.drop(ctx)
	cl, err := t.client(kgo.DefaultProduceTopic(topic.name), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedBytes(64<<20))
	if err != nil {
		return err
	}
	defer cl.Close()
	c, value, keys := &cleaned{topic: topic, producer: cl}, make([]byte, 1<<10), o.bytes>>10
	record := func(i int64) *kgo.Record { return &kgo.Record{Key: fmt.Append(nil, "key-", i%keys), Value: value} }
	if err := produceAll(ctx, cl, 3*keys, record); err != nil {
		return err
	}
	for deadline := time.Now().Add(5 * time.Minute); c.size(ctx) > 2*o.bytes; {
		if !wait(ctx, 100*time.Millisecond) || time.Now().After(deadline) {
			return errors.New("the topic does not shrink; give the gateway iggy.format: batch")
		}
	}

	w := workload{size: len(value), batch: o.batch, acks: acksAll}
	idleProduce, idleConsume, err := kafkaThroughput(ctx, t, o, clientKinds[libraryClient], w, keys)
	if err != nil {
		return err
	}
	// Each overwritten value has to be erased, and that copies all live data.
	overwriting, stop := context.WithCancel(ctx)
	var background errgroup.Group
	background.Go(func() (err error) {
		for err == nil && wait(overwriting, 50*time.Millisecond) {
			err = cl.ProduceSync(ctx, record(0)).FirstErr()
		}
		return err
	})
	wait(ctx, o.duration)
	busy := *t
	busy.pid = 0 // it will not become idle
	produce, consume, err := kafkaThroughput(ctx, &busy, o, clientKinds[libraryClient], w, keys)
	stop()
	if err := errors.Join(err, background.Wait()); err != nil {
		return err
	}
	compare := func(verb string, idle, during usage) {
		put(verb+" 1 KiB, nothing else", "MB/s", float64(o.bytes)/1e6/idle.elapsed.Seconds())
		put(verb+" 1 KiB, while another topic is rewritten", "MB/s", float64(o.bytes)/1e6/during.elapsed.Seconds())
		put(verb+" 1 KiB, lost to the rewrite", "%", 100*(1-idle.elapsed.Seconds()/during.elapsed.Seconds()))
	}
	compare("produce", idleProduce, produce)
	compare("consume", idleConsume, consume)
	return nil
}

func (t *topic) createRewritten(ctx context.Context, partitions int) error {
	configs := map[string]*string{"cleanup.policy": new("compact"), "iggy.rewrite": new("true"), "max.compaction.lag.ms": new("1")}
	if _, err := t.admin.CreateTopic(ctx, int32(partitions), 1, configs, t.name); err != nil {
		return err
	}
	t.partitions = partitions
	_, err := t.ends(ctx)
	return err
}
