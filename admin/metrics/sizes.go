package metrics

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/lists"
)

// sizesBudget is for how long a scan starts to read the sizes of topics. On Iggy, each costs a request.
const sizesBudget = 200 * time.Millisecond

// topicSize is the size of all partitions of a topic.
type topicSize struct {
	topic string
	bytes int64
}

// sizes has the last known size of each topic. Each scan refreshes some, and the next one continues from there. The zero
// value knows none. It is not safe for concurrent use.
type sizes struct {
	known map[uuid.UUID]int64
	next  string // the topic whose size is read next
}

// largest refreshes sizes, and returns at most limit of the largest. topics must be sorted by name.
func (z *sizes) largest(ctx context.Context, s store, topics []backend.Topic, limit int) []topicSize {
	if limit <= 0 {
		return nil
	}
	z.keepOnly(topics)
	z.refresh(ctx, s, topics)
	var all []topicSize
	for i := range topics {
		if bytes, known := z.known[topics[i].ID]; known {
			all = append(all, topicSize{topics[i].Name, bytes})
		}
	}
	slices.SortStableFunc(all, func(a, b topicSize) int { return cmp.Compare(b.bytes, a.bytes) })
	return all[:min(len(all), limit)]
}

func (z *sizes) keepOnly(topics []backend.Topic) {
	before := z.known
	z.known = make(map[uuid.UUID]int64, len(topics))
	for i := range topics {
		if bytes, known := before[topics[i].ID]; known {
			z.known[topics[i].ID] = bytes
		}
	}
}

// refresh reads sizes until it has read all, or its time is up. A topic whose size cannot be read has none.
func (z *sizes) refresh(ctx context.Context, s store, topics []backend.Topic) {
	began := time.Now()
	first, _ := slices.BinarySearchFunc(topics, z.next, func(t backend.Topic, name string) int { return strings.Compare(t.Name, name) })
	for i := first; i < first+len(topics) && time.Since(began) < sizesBudget && ctx.Err() == nil; i++ {
		id := topics[i%len(topics)].ID
		z.next = topics[(i+1)%len(topics)].Name
		partitions, err := s.Sizes(ctx, id)
		if err != nil {
			delete(z.known, id)
			continue
		}
		z.known[id] = lists.Sum(partitions, func(bytes int64) int64 { return bytes })
	}
}
