package format

import (
	"slices"
	"sync"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// A partition remembers up to this many marks from reads and from writes. The two lists are separate, so that a busy
// writer does not push out the marks of slow consumers.
const (
	maxReadMarks    = 128
	maxWrittenMarks = 32
)

// key returns a field of a mark that never decreases along a log, and by which marks can therefore be searched.
type key func(message.Mark) int64

func byOffset(m message.Mark) int64 { return m.Offset }
func byTime(m message.Mark) int64   { return m.MaxTime }

// marks remembers the positions and offsets of recent reads and writes in the batch format. Most reads begin at such a
// place, and then need no search. The zero value is empty. It is safe for concurrent use.
type marks struct {
	mu            sync.Mutex
	truncations   int            // the log's TruncationCount when the marks were found
	read, written []message.Mark // oldest first
}

func (k *marks) addRead(truncations int, m message.Mark) {
	k.add(truncations, &k.read, maxReadMarks, m)
}

func (k *marks) addWritten(truncations int, m message.Mark) {
	k.add(truncations, &k.written, maxWrittenMarks, m)
}

// add appends m to list, and drops the oldest mark of a full list. truncations is the log's TruncationCount when m was
// found. Marks from before the latest truncation are forgotten, because their offsets may belong to other records now.
func (k *marks) add(truncations int, list *[]message.Mark, limit int, m message.Mark) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if truncations > k.truncations {
		k.truncations, k.read, k.written = truncations, nil, nil
	}
	if truncations < k.truncations || slices.Contains(*list, m) {
		return
	}
	if len(*list) == limit {
		*list = slices.Delete(*list, 0, 1)
	}
	*list = append(*list, m)
}

// around returns the two known marks that enclose target: the last whose key is at most target, and the first whose
// key is above it. If target lies before the log, both are its head, and if it lies at or after the end, both are its
// tail.
func (k *marks) around(s bounds.Snapshot, keyOf key, target int64) (low, high message.Mark) {
	low, high = s.Head, s.Tail
	switch {
	case target < keyOf(low):
		return low, low
	case target >= keyOf(high):
		return high, high
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.truncations != s.TruncationCount {
		return low, high
	}
	for _, list := range [][]message.Mark{k.read, k.written} {
		for _, m := range list {
			switch {
			case m.Position <= low.Position || m.Position >= high.Position:
			case keyOf(m) <= target:
				low = m
			default:
				high = m
			}
		}
	}
	return low, high
}
