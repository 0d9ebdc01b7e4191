package state

import (
	"bytes"
	"sync"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
)

// Offsets are stored by group, so the deletion of a topic needs an index to find the groups that have offsets for it:
// the topic's readers. That index is only in memory. The first deletion builds it, so a store that deletes no topic
// does not pay for it.

// readersSlack is how many entries commits may add to the index, besides as many as it began with.
const readersSlack = 50_000

// readers has, for each topic, all groups with offsets for it. A group stays listed after its offsets are deleted. To
// bound such stale entries, the index is dropped once it has doubled in size, and the next deletion builds it again.
// The zero value is not built. It is safe for concurrent use.
type readers struct {
	mu      sync.Mutex
	byTopic map[uuid.UUID]map[string]struct{} // nil unless it is built, or being built
	size    int                               // the number of entries
	limit   int                               // of size; 0 unless it is built
}

// committed is called after each commit, and adds it to the index. If there is no index yet, it does nothing, because
// a later build finds the commit in the metadata.
func (r *readers) committed(group string, commits []backend.Commit) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byTopic == nil {
		return
	}
	for _, c := range commits {
		r.add(c.Partition.Topic, group)
	}
	if r.limit > 0 && r.size > r.limit {
		r.reset(nil)
	}
}

// add records a reader; mu is held.
func (r *readers) add(topic uuid.UUID, group string) {
	groups := r.byTopic[topic]
	if _, known := groups[group]; known {
		return
	}
	if groups == nil {
		groups = map[string]struct{}{}
		r.byTopic[topic] = groups
	}
	groups[group] = struct{}{}
	r.size++
}

// reset replaces the index with one that is not built; mu is held.
func (r *readers) reset(byTopic map[uuid.UUID]map[string]struct{}) {
	r.byTopic = byTopic
	r.size = 0
	r.limit = 0
}

// build reads all offsets, unless the index is built. Commits go on meanwhile. Calls must not overlap.
func (r *readers) build(meta *kv.DB) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byTopic != nil {
		return nil
	}
	r.reset(map[uuid.UUID]map[string]struct{}{})
	r.mu.Unlock()
	err := eachReader(meta, func(topic uuid.UUID, group string) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.add(topic, group)
	})
	r.mu.Lock()
	if err != nil {
		r.reset(nil)
		return err
	}
	r.limit = 2*r.size + readersSlack
	return nil
}

// eachReader calls fn for each topic of each group with offsets, including commits that are not synced yet.
func eachReader(meta *kv.DB, fn func(topic uuid.UUID, group string)) error {
	var seen []byte // the prefix of the last group's keys for the last topic
	return meta.Scan(schema.PlainKey(schema.KeyOffset), func(key, _ []byte) error {
		if seen != nil && bytes.HasPrefix(key, seen) {
			return nil
		}
		group, p, ok := schema.SplitOffset(key)
		if !ok {
			return schema.ErrBadValue
		}
		seen = topicOffsetsPrefix(group, p.Topic)
		fn(p.Topic, group)
		return nil
	})
}

func topicOffsetsPrefix(group string, topic uuid.UUID) []byte {
	return append(schema.GroupOffsetsPrefix(group), topic[:]...)
}

// IndexTopics builds the index that DeleteTopic needs, while commits go on. Call it first, so that commits are
// blocked only briefly for DeleteTopic. Calls of the two must not overlap.
func (o *Offsets) IndexTopics() error { return o.readers.build(o.meta) }

// DeleteTopic adds to a batch the deletion of all groups' offsets for a topic. No commit may be in flight.
func (o *Offsets) DeleteTopic(b *kv.Batch, topic uuid.UUID) error {
	r := &o.readers
	if err := r.build(o.meta); err != nil {
		return err
	}
	for group := range r.byTopic[topic] {
		b.ClearPrefix(topicOffsetsPrefix(group, topic))
	}
	b.OnCommit(func() {
		r.size -= len(r.byTopic[topic])
		delete(r.byTopic, topic)
	})
	return nil
}
