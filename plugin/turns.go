package plugin

import (
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/requests/budget"
)

// This file makes fetches take turns at the memory for filtering.
//
// Filtering one response from a backlog can take many seconds, and its request holds memory all that time. Other
// consumers of the topic would wait just as long for their memory. So once a response has been filtered for turnTime,
// its turn is over as soon as other requests wait in its queue (editor.queueOf). The response is then sent without
// the batches of filtered topics that remain, and the client fetches those again.
//
// If filtering always began at the first partition, the last ones could starve. A client need not rotate its
// partitions. A fetch session does rotate them, but by what the handler has read, and not by what a filter has let
// through. So after a response has ended early, filtering starts at a random partition for a while. A fixed rotation
// could fall into step with that of the client, the session or another filter. ShareFetch needs no such rotation,
// because its handler puts each partition first in turn.

const (
	// turnTime is how long a response may be filtered before it has to make way for waiting requests.
	turnTime = 500 * time.Millisecond
	// rotationPeriod is how long Fetch responses start at a random partition after one has ended early.
	rotationPeriod = 10 * time.Minute
)

// turn is one response's use of the filters' memory. The zero value has just begun.
type turn struct{ over bool }

// continues reports whether the response may filter another batch. The first batch is always allowed.
func (t *turn) continues(w *workspace) bool {
	if !t.over && w.timeInUse() >= turnTime {
		t.over = budget.BlocksFilterQueue(w.call)
	}
	return !t.over
}

// rotation chooses the partition at which one filter starts in a Fetch response. Before the time until, the choice is
// random. Otherwise it is the first partition. A rotation is safe for concurrent use.
type rotation struct{ until atomic.Pointer[time.Time] }

// extend makes the choice random for the next rotationPeriod. It is called when a response has ended early.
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
