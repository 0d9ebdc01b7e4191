package watchdog

import (
	"math/rand/v2"
	"sync"

	"github.com/iggykafka/gateway/core/backend"
)

// operation is a watched method of the backend.
type operation uint8

const (
	opAppend operation = iota + 1
	opGuardAppend
	opWriteMarkers
	opCommitOffsets
	opChangeEntries
	opNewProducerID
	opTopics
	opRead
	opAvailable
	opBounds
	opStable
)

// repeatable reports whether a probe does just what the call did.
func (o operation) repeatable() bool { return o >= opNewProducerID }

// reads reports whether the operation stores nothing.
func (o operation) reads() bool { return o >= opTopics }

// subject is what can fail. The partition is zero for an operation on metadata.
type subject struct {
	op        operation
	partition backend.Partition
}

// ticks is a time, or a duration, in seconds for which the process has run.
type ticks = int64

// call is a call of the backend, with the arguments that its probe needs.
type call struct {
	subject
	began    ticks
	offset   int64
	maxBytes int
	name     string           // of a group, or of a kind of entries
	batches  []backend.Append // replace the partition of an append
}

// inFlight has the calls that have not returned. It is sharded, and allocates nothing once it has
// grown, because every Produce and Fetch passes through it.
type inFlight [32]shard

type shard struct {
	mu    sync.Mutex
	slots []call // the zero call marks a free one
	free  []int
	_     [72]byte // keeps the next shard out of this one's cache lines
}

// add registers a call until remove is called on the shard.
func (f *inFlight) add(c *call) (_ *shard, slot int) {
	s := &f[rand.N(len(f))] // #nosec G404 -- it only spreads the load
	s.mu.Lock()
	if last := len(s.free) - 1; last >= 0 {
		slot, s.free = s.free[last], s.free[:last]
		s.slots[slot] = *c
	} else {
		slot, s.slots = len(s.slots), append(s.slots, *c)
	}
	s.mu.Unlock()
	return s, slot
}

func (s *shard) remove(slot int) {
	s.mu.Lock()
	s.slots[slot], s.free = call{}, append(s.free, slot)
	s.mu.Unlock()
}

// begunBy returns the calls that began at a time or earlier, with one for each batch of an append.
func (f *inFlight) begunBy(t ticks) (calls []call) {
	for i := range f {
		f[i].mu.Lock()
		for _, c := range f[i].slots {
			switch {
			case c.op == 0 || c.began > t:
			case c.op == opAppend:
				for j := range c.batches {
					calls = append(calls, call{subject: subject{opAppend, c.batches[j].Partition}, began: c.began})
				}
			default:
				calls = append(calls, c)
			}
		}
		f[i].mu.Unlock()
	}
	return calls
}
