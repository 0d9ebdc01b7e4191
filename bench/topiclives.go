package main

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
)

// topicLives times the creation of a topic until every partition responds, the first write to each, and its deletion.
func topicLives(ctx context.Context, t *target, o options, put sink) error {
	const repeats = 5
	s := newSamples()
	for range repeats {
		if err := topicLife(ctx, t, o.partition, s); err != nil {
			return err
		}
		t.awaitIdle(ctx)
	}
	s.putMedians(put)
	return nil
}

func topicLife(ctx context.Context, t *target, partitions int, s *samples) error {
	var topic *topic
	err := s.time("create a topic", func() (err error) {
		topic, err = freshTopic(ctx, t, partitions)
		return err
	})
	if err != nil {
		return err
	}
	defer topic.drop(ctx)
	producer, err := manualProducer(t, topic)
	if err != nil {
		return err
	}
	defer producer.Close()
	record := func(i int64) *kgo.Record { return &kgo.Record{Partition: int32(i), Value: []byte("x")} }
	err = s.time("write to a new topic", func() error { return produceAll(ctx, producer, int64(partitions), record) })
	if err != nil {
		return err
	}
	return s.time("delete a topic", func() error {
		_, err := topic.admin.DeleteTopic(ctx, topic.name)
		return err
	})
}
