package main

import (
	"context"
	"fmt"
	"slices"
)

const acksAll = -1

// acksValues maps the values of -acks to those of the protocol.
var acksValues = map[string]int16{"0": 0, "1": 1, "all": acksAll}

// The values of -client.
const libraryClient, preparedBatches = "library", "prepared"

// clientKind is a value of -client.
type clientKind struct {
	kafka, iggy client
	suffix      string // of its figures
}

var clientKinds = map[string]clientKind{
	libraryClient:   {kafka: franzClient{}, iggy: iggySDKClient{}},
	preparedBatches: {kafka: preparedClient{}, iggy: iggyPreparedClient{}, suffix: " prepared"},
}

// throughput writes and then reads a topic for each client, record size and acks setting.
// An Iggy server always acknowledges, so it runs with acks=all alone.
func throughput(ctx context.Context, t *target, o options, put sink) error {
	run, acks := kafkaThroughput, o.acks
	if t.iggy != nil {
		run, acks = iggyThroughput, []string{"all"}
	}
	for _, name := range o.kinds {
		for _, size := range o.sizes {
			for _, a := range acks {
				kind := clientKinds[name]
				label := fmt.Sprintf("%s acks=%s%s", bytesText(size), a, kind.suffix)
				n := max(1, min(o.bytes/int64(size), o.records))
				produced, consumed, err := run(ctx, t, o, kind, workload{size: size, batch: o.batch, acks: acksValues[a]}, n)
				if err != nil {
					return fmt.Errorf("%s: %w", label, err)
				}
				produced.putPerMB("produce "+label, n*int64(size), put)
				consumed.putPerMB("consume "+label, n*int64(size), put)
			}
		}
	}
	if slices.Contains(o.kinds, preparedBatches) {
		return loopbackCopy(ctx, o.bytes, o.clients, put)
	}
	return nil
}

func kafkaThroughput(ctx context.Context, t *target, o options, kind clientKind, w workload, n int64) (produced, consumed usage, err error) {
	topic, err := freshTopic(ctx, t, o.partition)
	if err != nil {
		return produced, consumed, err
	}
	defer topic.drop(ctx)
	w.topic = topic.name
	t.awaitIdle(ctx)
	produced, stored, err := fill(ctx, t, topic, kind.kafka, w, n, o.clients)
	if err != nil {
		return produced, consumed, err
	}
	consumed, err = phase{setup: kind.kafka.consumer, shares: assign(stored, o.clients)}.measure(ctx, t, w)
	return produced, consumed, err
}

// fill produces n records, checks that the topic has them all, and returns the number in each partition.
func fill(ctx context.Context, t *target, topic *topic, c client, w workload, n int64, producers int) (used usage, stored []int64, err error) {
	arrived := func() (err error) {
		stored, err = topic.awaitRecords(ctx, n)
		return err
	}
	producing := phase{setup: c.producer, shares: assign(spread(n, topic.partitions), producers)}
	if w.acks == 0 {
		producing.finish = arrived // without acknowledgements, a producer finishes before its records arrive
	}
	if used, err = producing.measure(ctx, t, w); err == nil && stored == nil {
		err = arrived()
	}
	return used, stored, err
}

func iggyThroughput(ctx context.Context, t *target, o options, kind clientKind, w workload, n int64) (produced, consumed usage, err error) {
	topic, drop, err := t.iggy.topic(o.partition)
	if err != nil {
		return produced, consumed, err
	}
	defer drop()
	w.topic = topic
	t.awaitIdle(ctx)
	shares := assign(spread(n, o.partition), o.clients)
	if produced, err = (phase{setup: kind.iggy.producer, shares: shares}).measure(ctx, t, w); err == nil {
		w.batch = max(w.batch, w.poll)
		consumed, err = phase{setup: kind.iggy.consumer, shares: shares}.measure(ctx, t, w)
	}
	return produced, consumed, err
}

func bytesText(n int) string {
	if n >= 1<<10 && n%(1<<10) == 0 {
		return fmt.Sprintf("%d KiB", n>>10)
	}
	return fmt.Sprintf("%d B", n)
}
