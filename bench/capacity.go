package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// capacityConsumers keep a link busy while one of them decodes a response.
const capacityConsumers = 4

// transfer is what a deployment took to receive or to deliver records.
type transfer struct {
	bytes   int64
	elapsed time.Duration
	cpu     cpuTimes
}

func (t transfer) rate() float64 { return float64(t.bytes) / 1e6 / t.elapsed.Seconds() }

func (t transfer) cpuPerMB() float64 { return t.cpu.total().Seconds() * 1e3 / (float64(t.bytes) / 1e6) }

// capacity compares three gateways with one that has no scale_out, behind links of the same bandwidth.
func (s *scaleOut) capacity(ctx context.Context, binary string, put sink) error {
	iggy, err := startIggy(ctx, binary)
	if err != nil {
		return err
	}
	defer iggy.stop()
	one, three := s.newDeployment(iggy.addr), s.newDeployment(iggy.addr)
	defer one.stop()
	defer three.stop()
	one.secret, one.link, three.link = "", s.link*1e6, s.link*1e6
	if _, err := one.grow(ctx, 1); err != nil {
		return err
	}
	if _, err := three.grow(ctx, activeGateways); err != nil {
		return err
	}
	err = compareCapacity(ctx, one, three, s.duration/8, func(string, string, float64) {})
	for i := 0; i < s.rounds && err == nil; i++ {
		err = compareCapacity(ctx, one, three, s.duration, put)
	}
	return err
}

func compareCapacity(ctx context.Context, one, three *deployment, duration time.Duration, put sink) error {
	producedByOne, consumedByOne, err := saturate(ctx, one, duration)
	if err != nil {
		return fmt.Errorf("one gateway: %w", err)
	}
	produced, consumed, err := saturate(ctx, three, duration)
	if err != nil {
		return fmt.Errorf("three gateways: %w", err)
	}
	putCapacity("produce", producedByOne, produced, put)
	putCapacity("consume", consumedByOne, consumed, put)
	return nil
}

func putCapacity(label string, one, three transfer, put sink) {
	put(label+", one gateway", "MB/s", one.rate())
	put(label+", three gateways", "MB/s", three.rate())
	put(label+", three to one", "ratio", three.rate()/one.rate())
	put(label+" CPU, one gateway", "ms/MB", one.cpuPerMB())
	put(label+" CPU, three gateways", "ms/MB", three.cpuPerMB())
	put(label+" CPU, three to one", "ratio", three.cpuPerMB()/one.cpuPerMB())
	for i, used := range slices.Backward(slices.Sorted(maps.Values(three.cpu))) {
		rank := []string{"least busy", "second", "busiest"}[i]
		put(label+" CPU, share of the "+rank+" gateway", "%", 100*used.Seconds()/three.cpu.total().Seconds())
	}
}

// saturate writes as many records as the links of a deployment carry in a duration, and reads them.
func saturate(ctx context.Context, d *deployment, duration time.Duration) (produced, consumed transfer, err error) {
	t := d.bootstrap()
	topic, err := freshTopic(ctx, t, sharedPartitions)
	if err != nil {
		return produced, consumed, err
	}
	defer topic.drop(ctx)
	if _, err := d.awaitBalance(ctx); err != nil {
		return produced, consumed, err
	}
	// The first write to a partition stores its fence, which is no cost of the traffic.
	if err := writeToAll(ctx, t, topic); err != nil {
		return produced, consumed, err
	}
	w := workload{topic: topic.name, size: dataPathRecord, batch: defaults().batch, acks: acksAll, partitioner: kgo.RoundRobinPartitioner()}
	n := max(1, int64(d.link*duration.Seconds())*int64(len(d.running))/dataPathRecord)
	measure := func(p phase) (transfer, error) {
		before := d.cpu()
		used, err := p.measure(ctx, t, w)
		return transfer{n * dataPathRecord, used.elapsed, d.cpu().since(before)}, err
	}
	if produced, err = measure(phase{setup: franzClient{}.producer, shares: assign(spread(n, topic.partitions), 1)}); err != nil {
		return produced, consumed, err
	}
	stored, err := topic.awaitRecords(ctx, n+sharedPartitions)
	if err == nil {
		consumed, err = measure(phase{setup: franzClient{}.consumer, shares: assign(stored, capacityConsumers)})
	}
	return produced, consumed, err
}
