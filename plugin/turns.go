package plugin

import (
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/requests/budget"
)

// Filtering one response from a backlog can take many seconds, and its request holds memory all that time. Other
// consumers of the topic would wait that long for theirs. So a response ends early when others wait in its queue. It then
// lacks its remaining batches of filtered topics, and the client fetches those again.
//
// The last partitions of a response could starve that way. A client need not rotate its partitions, and a fetch session
// rotates by what the handler has read, not by what is left of it. So while responses end early, filtering starts at a
// random partition. A fixed rotation could fall into step with that of the client, the session or another filter.
// ShareFetch needs none of this, because its handler puts each partition first in turn.

const (
	// turnTime is how long a response is filtered at least.
	turnTime = 500 * time.Millisecond
	// rotationPeriod is how long Fetch responses start at a random partition after one has ended early.
	rotationPeriod = 10 * time.Minute
)

// turn is one response's use of the filters' memory. The zero value has just begun.
type turn struct{ over bool }

// continues reports whether the response may filter another batch. It always may filter its first.
func (t *turn) continues(w *workspace) bool {
	if !t.over && w.timeInUse() >= turnTime {
		t.over = budget.BlocksFilterQueue(w.call)
	}
	return !t.over
}

// rotation chooses where one filter starts in Fetch responses. It is safe for concurrent use.
type rotation struct{ until atomic.Pointer[time.Time] }

// extend is called when a response has ended early.
func (r *rotation) extend() { r.until.Store(new(time.Now().Add(rotationPeriod))) }

// order returns the topics in the order of filtering. The result shares its partitions with the response, whose own
// order does not change.
func (r *rotation) order(topics []kmsg.FetchResponseTopic) []kmsg.FetchResponseTopic {
	if until := r.until.Load(); until == nil || time.Now().After(*until) {
		return topics
	}
	type position struct{ topic, partition int }
	var withRecords []position
	for i, t := range topics {
		for j := range t.Partitions {
			if len(t.Partitions[j].RecordBatches) > 0 {
				withRecords = append(withRecords, position{i, j})
			}
		}
	}
	if len(withRecords) < 2 {
		return topics
	}
	start := withRecords[rand.IntN(len(withRecords))] // #nosec G404 -- for fairness only
	// The topic of the start comes first and last, each time with a part of its partitions.
	rotated := slices.Concat(topics[start.topic:], topics[:start.topic+1])
	partitions := topics[start.topic].Partitions
	rotated[0].Partitions = partitions[start.partition:]
	rotated[len(rotated)-1].Partitions = partitions[:start.partition]
	return rotated
}
