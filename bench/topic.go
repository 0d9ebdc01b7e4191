package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// partitionsPerRequest is below the number of partitions that Kafka and the gateway create in one request.
const partitionsPerRequest = 5000

// topic is a topic that a measurement has created.
type topic struct {
	name       string
	partitions int
	// A topic has either native, or else client and admin.
	client *kgo.Client
	admin  *kadm.Client
	native *nativeTopic
}

var topicNumber atomic.Int64

func newTopicName() string {
	return fmt.Sprintf("bench-%d-%d", time.Now().UnixNano(), topicNumber.Add(1))
}

// freshTopic creates a topic and waits until all its partitions have leaders. A broker
// responds before that, and then loses what is sent with acks=0.
func freshTopic(ctx context.Context, t *target, partitions int) (*topic, error) {
	if t.kind != kafkaServer {
		return t.stream.createTopic(ctx, partitions)
	}
	return createTopic(ctx, t, partitions, (*topic).grow)
}

// createTopic creates a topic in as many steps as it takes, with grow or resize.
func createTopic(ctx context.Context, t *target, partitions int, step func(*topic, context.Context, int) error) (*topic, error) {
	cl, err := t.client(kgo.MetadataMinAge(10 * time.Millisecond))
	if err != nil {
		return nil, err
	}
	created := &topic{name: newTopicName(), client: cl, admin: kadm.NewClient(cl)}
	created.admin.SetTimeoutMillis(int32(retryTimeout.Milliseconds()))
	for created.partitions < partitions {
		if err := step(created, ctx, min(partitions, created.partitions+partitionsPerRequest)); err != nil {
			created.drop(ctx)
			return nil, fmt.Errorf("create a topic with %d partitions: %w", partitions, err)
		}
	}
	return created, nil
}

// grow resizes the topic, and waits until every partition responds.
func (t *topic) grow(ctx context.Context, partitions int) error {
	if err := t.resize(ctx, partitions); err != nil {
		return err
	}
	_, err := t.ends(ctx)
	return err
}

// resize creates the topic, or adds partitions to it.
func (t *topic) resize(ctx context.Context, partitions int) error {
	timedOut := false
	err := retry(ctx, func() (err error) {
		if t.partitions == 0 {
			_, err = t.admin.CreateTopic(ctx, int32(partitions), -1, nil, t.name)
		} else {
			var results kadm.CreatePartitionsResponses
			results, err = t.admin.UpdatePartitions(ctx, partitions, t.name)
			err = cmp.Or(err, results.Error())
		}
		if timedOut && (errors.Is(err, kerr.TopicAlreadyExists) || errors.Is(err, kerr.InvalidPartitions)) {
			return nil // the attempt that timed out has taken effect
		}
		timedOut = timedOut || errors.Is(err, kerr.RequestTimedOut)
		return err
	})
	if err == nil {
		t.partitions = partitions
	}
	return err
}

// ends returns the log end offset of each partition.
func (t *topic) ends(ctx context.Context) ([]int64, error) {
	if t.native != nil {
		return t.native.counts(ctx)
	}
	return t.offsets(ctx, t.admin.ListEndOffsets)
}

// offsets returns one offset for each partition, from one of the admin client's List methods.
func (t *topic) offsets(ctx context.Context, list func(context.Context, ...string) (kadm.ListedOffsets, error)) ([]int64, error) {
	offsets := make([]int64, t.partitions)
	err := retry(ctx, func() error {
		listed, err := list(ctx, t.name)
		if shards, ok := errors.AsType[*kadm.ShardErrors](err); ok && len(shards.Errs) > 0 {
			return shards.Errs[0].Err
		}
		if err := cmp.Or(err, listed.Error()); err != nil {
			return err
		}
		for p := range offsets {
			one, ok := listed.Lookup(t.name, int32(p))
			if !ok {
				return kerr.UnknownTopicOrPartition // the metadata is not up to date yet
			}
			offsets[p] = one.Offset
		}
		return nil
	})
	return offsets, err
}

// awaitRecords waits until the topic has at least n records, and returns the number in each partition.
func (t *topic) awaitRecords(ctx context.Context, n int64) ([]int64, error) {
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		ends, err := t.ends(ctx)
		if err != nil {
			return nil, err
		}
		var sum int64
		for _, end := range ends {
			sum += end
		}
		if sum >= n {
			return ends, nil
		}
		if time.Now().After(deadline) {
			return nil, fmt.Errorf("only %d of %d records arrived", sum, n)
		}
	}
}

// drop deletes the topic, also after an interrupt. A server that is gone keeps it.
func (t *topic) drop(ctx context.Context) {
	ctx = context.WithoutCancel(ctx)
	if t.native != nil {
		t.native.drop(ctx)
		return
	}
	_ = retry(ctx, func() error {
		_, err := t.admin.DeleteTopic(ctx, t.name)
		if errors.Is(err, kerr.UnknownTopicOrPartition) {
			return nil
		}
		return err
	})
	t.client.Close()
}

// primedTopic creates a topic with a record in each partition, because a first write is slow.
func primedTopic(ctx context.Context, t *target, partitions, batch int) (*topic, workload, error) {
	topic, err := freshTopic(ctx, t, partitions)
	if err != nil {
		return nil, workload{}, err
	}
	w := workload{topic: topic.name, size: kibRecord, batch: batch, acks: acksAll}
	if _, _, err := fill(ctx, t, topic, preparedClient{}, w, int64(partitions), 1); err != nil {
		topic.drop(ctx)
		return nil, w, err
	}
	t.awaitIdle(ctx)
	return topic, w, nil
}
