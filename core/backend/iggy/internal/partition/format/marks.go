package format

import (
	"slices"
	"sync"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// A partition remembers this many marks from reads and from writes. They are separate, so that a
// busy writer does not displace the marks of slow readers.
const (
	maxReadMarks    = 128
	maxWrittenMarks = 32
)

// key is a field of a mark that never decreases along a log.
type key func(message.Mark) int64

func byOffset(m message.Mark) int64 { return m.Offset }
func byTime(m message.Mark) int64   { return m.MaxTime }

// marks remembers where recent reads and writes were, which is where most reads begin. The zero
// value is empty. It is safe for concurrent use.
type marks struct {
	mu            sync.Mutex
	truncations   int            // that the marks have followed
	read, written []message.Mark // oldest first
}

func (k *marks) addRead(truncations int, m message.Mark) {
	k.add(truncations, &k.read, maxReadMarks, m)
}

func (k *marks) addWritten(truncations int, m message.Mark) {
	k.add(truncations, &k.written, maxWrittenMarks, m)
}

// add remembers a mark that was found after a number of truncations.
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

// around returns the last known mark whose key is at most target, and the first whose key is above.
// Both are the head or the tail of the log if the target is beyond that.
func (k *marks) around(s bounds.Snapshot, keyOf key, target int64) (low, high message.Mark) {
	switch low, high = s.Head, s.Tail; {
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
