package lag

import (
	"maps"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
)

// history has what a gateway has seen of when records arrived. It is not safe for concurrent use.
type history struct {
	timelines map[backend.Partition]timeline
	// absent has the listed topics, each with the last time at which it did not exist. That is zero for those of the
	// first list.
	absent map[uuid.UUID]time.Time
	listed time.Time // when the last list began; zero before the first
}

// sample adds a partition's log end offset.
func (h *history) sample(p backend.Partition, end int64, now time.Time) {
	h.timelines[p] = h.timelines[p].add(end, now)
}

// list records which topics exist, and forgets the others.
func (h *history) list(topics []backend.Topic, began time.Time) {
	absent := make(map[uuid.UUID]time.Time, len(topics))
	for i := range topics {
		absent[topics[i].ID] = h.lastAbsent(topics[i].ID)
	}
	h.absent, h.listed = absent, began
	maps.DeleteFunc(h.timelines, func(p backend.Partition, _ timeline) bool {
		_, exists := absent[p.Topic]
		return !exists
	})
}

func (h *history) lastAbsent(topic uuid.UUID) time.Time {
	if at, listed := h.absent[topic]; listed {
		return at
	}
	return h.listed
}

// bracket returns the period in which the record at an offset has arrived, which is before now. A new topic has no
// samples until a group commits in it, but none of its records is older than the topic.
func (h *history) bracket(p backend.Partition, offset int64, now time.Time) bracket {
	b := h.timelines[p].bracket(offset)
	if b.earliest.IsZero() {
		b.earliest = h.lastAbsent(p.Topic)
	}
	if b.latest.IsZero() {
		b.latest = now
	}
	return b
}
