package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"
)

const probeInterval, probeBackoff = 10 * time.Millisecond, 50 * time.Millisecond

// outage measures how long writes pause when one of three gateways stops.
func (s *scaleOut) outage(ctx context.Context, binary string, put sink) error {
	iggy, err := startIggy(ctx, binary)
	if err != nil {
		return err
	}
	defer iggy.stop()
	d := s.newDeployment(iggy.addr)
	defer d.stop()
	if _, err := d.grow(ctx, activeGateways); err != nil {
		return err
	}
	topic, err := freshTopic(ctx, d.bootstrap(), sharedPartitions)
	if err != nil {
		return err
	}
	defer topic.client.Close()
	var acknowledged int64
	for _, how := range append(slices.Repeat([]departure{memberLeaves, controllerLeaves}, s.rounds), memberDies, controllerDies) {
		n, err := pauseAfter(ctx, d, topic, how, put)
		if err != nil {
			return fmt.Errorf("%s: %w", how.name, err)
		}
		acknowledged += n
	}
	return checkStored(ctx, d.bootstrap(), *topic, acknowledged)
}

// pauseAfter completes the deployment, and stops a gateway while all partitions get records. It
// returns the number of acknowledged records.
func pauseAfter(ctx context.Context, d *deployment, topic *topic, how departure, put sink) (acknowledged int64, err error) {
	before, err := d.grow(ctx, activeGateways)
	if err != nil {
		return 0, err
	}
	stopped := how.target(before)
	probes, err := probeDuring(ctx, d.bootstrap(), topic, func() error {
		begin := time.Now()
		exited, err := d.signal(stopped, how.signal)
		if err == nil {
			_, err = d.awaitBalance(ctx)
		}
		if err != nil {
			return err
		}
		put(how.name+", until all have leaders and a controller", "s", time.Since(begin).Seconds())
		select {
		case <-exited:
			return nil
		case <-ctx.Done():
			return fmt.Errorf("wait for the gateway to exit: %w", ctx.Err())
		}
	})
	if err != nil {
		return 0, err
	}
	var own, others time.Duration
	for partition, p := range probes {
		if acknowledged += p.records; before.leaders[partition] == stopped {
			own = max(own, p.longestPause)
		} else {
			others = max(others, p.longestPause)
		}
	}
	put(how.name+", pause of its partitions", "s", own.Seconds())
	put(how.name+", pause of the others", "s", others.Seconds())
	return acknowledged, nil
}

// probe is what the producer of one partition has seen.
type probe struct {
	records      int64
	longestPause time.Duration
}

// probeDuring writes to every partition of a topic from before an event until after it.
func probeDuring(ctx context.Context, t *target, topic *topic, event func() error) ([]probe, error) {
	cl, err := eagerProducer(t, topic)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	if err := produceToAll(ctx, cl, topic); err != nil {
		return nil, err
	}
	probes, over := make([]probe, topic.partitions), make(chan struct{})
	group, ctx := errgroup.WithContext(ctx)
	begin := time.Now()
	for i := range probes {
		group.Go(func() error {
			p := &probes[i]
			p.records = 1
			for last, done := begin, false; !done; {
				select {
				case <-over:
					done = true
				case <-time.After(probeInterval):
				}
				if err := cl.ProduceSync(ctx, &kgo.Record{Partition: int32(i)}).FirstErr(); err != nil {
					return fmt.Errorf("produce to partition %d: %w", i, err)
				}
				p.records, p.longestPause, last = p.records+1, max(p.longestPause, time.Since(last)), time.Now()
			}
			return nil
		})
	}
	// An idempotent producer does not give up a record in flight until it is closed.
	defer context.AfterFunc(ctx, cl.Close)()
	group.Go(func() error {
		defer close(over)
		return event()
	})
	return probes, group.Wait()
}

// eagerProducer returns an idempotent client that looks for a new leader at once, so that its
// own backoff hardly adds to a pause.
func eagerProducer(t *target, topic *topic) (*kgo.Client, error) {
	return t.client(kgo.DefaultProduceTopic(topic.name), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.MaxBufferedRecords(topic.partitions), kgo.MetadataMinAge(probeBackoff),
		kgo.RetryBackoffFn(func(int) time.Duration { return probeBackoff }))
}

// writeToAll writes a record to each partition with a new client.
func writeToAll(ctx context.Context, t *target, topic *topic) error {
	cl, err := eagerProducer(t, topic)
	if err != nil {
		return err
	}
	defer cl.Close()
	return produceToAll(ctx, cl, topic)
}

func produceToAll(ctx context.Context, cl *kgo.Client, topic *topic) error {
	return produceAll(ctx, cl, int64(topic.partitions), func(i int64) *kgo.Record { return &kgo.Record{Partition: int32(i)} })
}

// checkStored fails unless a topic has exactly so many records.
func checkStored(ctx context.Context, t *target, topic topic, want int64) error {
	cl, err := t.client()
	if err != nil {
		return err
	}
	defer cl.Close()
	topic.admin = kadm.NewClient(cl) // the gateways that its own client knows may be gone
	ends, err := topic.ends(ctx)
	if got := totalRecords(assign(ends, 1)[0]); err == nil && got != want {
		return fmt.Errorf("%d records were acknowledged, but the topic has %d", want, got)
	}
	return err
}
