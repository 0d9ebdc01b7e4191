package main

import (
	"cmp"
	"context"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/twmb/franz-go/pkg/kadm"
)

// commits measures one group that commits an offset after another.
func commits(ctx context.Context, t *target, o options, put sink) error {
	const records = 2 // Iggy stores only an offset that the partition has, so the commits alternate between two
	topic, err := freshTopic(ctx, t, 1)
	if err != nil {
		return err
	}
	defer topic.drop(ctx)
	w := workload{topic: topic.name, size: kibRecord, batch: o.batch, acks: acksAll}
	if _, _, err := fill(ctx, t, topic, t.clientOr(franzClient{}), w, records, 1); err != nil {
		return err
	}
	commit, closeClient, err := t.committer(ctx, topic)
	if err != nil {
		return err
	}
	defer closeClient()
	if err := retry(ctx, func() error { return commit(0) }); err != nil { // finds the coordinator
		return err
	}
	m, count := t.startMeter(), int64(0)
	for count == 0 || time.Since(m.start) < o.duration {
		count++
		if err := commit(count % records); err != nil {
			return err
		}
	}
	used := m.read()
	put("offset commits of one group", "commits/s", float64(count)/used.elapsed.Seconds())
	used.putServerCPU("offset commit", "µs", 1e6/float64(count), put)
	return nil
}

// committer returns a function that commits an offset of a topic's first partition.
func (t *target) committer(ctx context.Context, topic *topic) (commit func(offset int64) error, closeClient func(), _ error) {
	if t.kind == bareIggy {
		n := topic.native
		return func(offset int64) error {
			return n.StoreConsumerOffset(ctx, iggcon.DefaultConsumer(), n.stream, n.topic, uint64(offset), new(uint32)) // #nosec G115 -- not negative
		}, func() {}, nil
	}
	cl, err := t.client()
	if err != nil {
		return nil, nil, err
	}
	admin := kadm.NewClient(cl)
	return func(offset int64) error {
		var offsets kadm.Offsets
		offsets.Add(kadm.Offset{Topic: topic.name, At: offset, LeaderEpoch: -1})
		results, err := admin.CommitOffsets(ctx, topic.name, offsets)
		return cmp.Or(err, results.Error())
	}, cl.Close, nil
}
