package watchdog

import (
	"context"
	"sync/atomic"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/health/problem"
)

// topics knows the topics without waiting for the storage, which may hang.
type topics struct {
	store  backend.Topics
	source problem.Source // nil if the backend reports nothing
	listed atomic.Pointer[[]backend.Topic]
	// cached is built when it is needed, so that a healthy gateway does not pay for it.
	cached atomic.Pointer[topicIndex]
}

type topicIndex struct {
	byID   map[uuid.UUID]*backend.Topic
	byName map[string]*backend.Topic
}

// refresh is called every few seconds.
func (t *topics) refresh(ctx context.Context) {
	if t.source == nil {
		if listed, err := t.store.AllTopics(ctx); err == nil {
			t.listed.Store(&listed)
		}
	}
	t.cached.Store(nil)
}

func (t *topics) all() []backend.Topic {
	if t.source != nil {
		return t.source.KnownTopics()
	}
	if listed := t.listed.Load(); listed != nil {
		return *listed
	}
	return nil
}

func indexTopics(all []backend.Topic) *topicIndex {
	index := &topicIndex{make(map[uuid.UUID]*backend.Topic, len(all)), make(map[string]*backend.Topic, len(all))}
	for i := range all {
		index.byID[all[i].ID] = &all[i]
		index.byName[all[i].Name] = &all[i]
	}
	return index
}

// find returns the partition that a request means, if it exists. The name counts if the ID is zero.
func (t *topics) find(name string, id uuid.UUID, partition int32) (_ backend.Partition, exists bool) {
	index := t.cached.Load()
	if index == nil {
		index = indexTopics(t.all())
		t.cached.Store(index)
	}
	topic := index.byID[id]
	if id == uuid.Nil {
		topic = index.byName[name]
	}
	if topic == nil || partition < 0 || partition >= topic.Partitions {
		return backend.Partition{}, false
	}
	return backend.Partition{Topic: topic.ID, Index: partition}, true
}

// partitions returns those that match.
func (t *topics) partitions(match func(backend.Partition) bool) (found []backend.Partition) {
	for _, topic := range t.all() {
		for i := range topic.Partitions {
			if p := (backend.Partition{Topic: topic.ID, Index: i}); match(p) {
				found = append(found, p)
			}
		}
	}
	return found
}
