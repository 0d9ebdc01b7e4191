package topicadmin

import (
	"context"

	"github.com/iggykafka/gateway/core/backend"
)

// PartitionCost is the memory in bytes for one partition in a response, without an error message. It covers the
// lookup, the Go values and the encoded form.
const PartitionCost = 192

// Finder caches the lookups of topics during one request, so that the backend is asked only once for each name. It is
// not safe for concurrent use.
type Finder struct {
	topics backend.Topics
	found  map[string]found
}

// found is the backend's result for one topic name.
type found struct {
	topic backend.Topic
	err   error
}

// NewFinder returns a Finder with an empty cache.
func NewFinder(topics backend.Topics) *Finder {
	return &Finder{topics: topics, found: map[string]found{}}
}

// Topic returns the topic with the given name. An error of the backend, such as backend.ErrUnknownTopic, is cached
// too.
func (f *Finder) Topic(ctx context.Context, name string) (backend.Topic, error) {
	known, ok := f.found[name]
	if !ok {
		known.topic, known.err = f.topics.Topic(ctx, name)
		f.found[name] = known
	}
	return known.topic, known.err
}

// Partition returns a partition and its topic. It returns the errors of [Finder.Topic], or
// backend.ErrUnknownPartition.
func (f *Finder) Partition(ctx context.Context, name string, index int32) (backend.Partition, backend.Topic, error) {
	topic, err := f.Topic(ctx, name)
	switch {
	case err != nil:
		return backend.Partition{}, topic, err
	case index < 0 || index >= topic.Partitions:
		return backend.Partition{}, topic, backend.ErrUnknownPartition
	}
	return backend.Partition{Topic: topic.ID, Index: index}, topic, nil
}
