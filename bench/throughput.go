package main

import (
	"context"
	"fmt"
)

const acksAll = -1

// acksValues maps the values of -acks to those of the protocol.
var acksValues = map[string]int16{"0": 0, "1": 1, "all": acksAll}

// throughput writes and then reads a topic with franz-go, for each record size and acks setting.
func throughput(ctx context.Context, t *target, o options, put sink) error {
	for _, size := range o.sizes {
		for _, acks := range o.acks {
			label := fmt.Sprintf("%s acks=%s", bytesText(size), acks)
			n := max(1, min(o.bytes/int64(size), o.records))
			w := workload{size: size, batch: o.batch, acks: acksValues[acks]}
			produced, consumed, err := writeAndRead(ctx, t, o, t.clientOr(franzClient{}), w, n)
			if err != nil {
				return fmt.Errorf("%s: %w", label, err)
			}
			produced.putPerMB("produce "+label, n*int64(size), put)
			consumed.putPerMB("consume "+label, n*int64(size), put)
		}
	}
	return nil
}

// writeAndRead produces n records to a new topic, and then consumes them.
func writeAndRead(ctx context.Context, t *target, o options, c client, w workload, n int64) (produced, consumed usage, err error) {
	topic, err := freshTopic(ctx, t, o.partition)
	if err != nil {
		return produced, consumed, err
	}
	defer topic.drop(ctx)
	w.topic = topic.name
	t.awaitIdle(ctx)
	if err := warmMemory(ctx, t, o, n*int64(w.size)); err != nil {
		return produced, consumed, err
	}
	produced, stored, err := fill(ctx, t, topic, c, w, n, o.clients)
	if err != nil {
		return produced, consumed, err
	}
	consumed, err = phase{setup: c.consumer, shares: assign(stored, o.clients)}.measure(ctx, t, w)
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

func bytesText(n int) string {
	if n >= 1<<10 && n%(1<<10) == 0 {
		return fmt.Sprintf("%d KiB", n>>10)
	}
	return fmt.Sprintf("%d B", n)
}
