package journal

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"iter"
	"sync"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/pairs"
)

// sum is the checksum of all pairs, in order, lengths included.
func sum(content *pairs.Map) uint32 {
	var sum uint32
	var size [binary.MaxVarintLen64]byte
	add := func(b []byte) {
		sum = crc32.Update(sum, castagnoli, binary.AppendUvarint(size[:0], uint64(len(b))))
		sum = crc32.Update(sum, castagnoli, b)
	}
	for key, value := range content.Scan("") {
		add([]byte(key))
		add(value)
	}
	return sum
}

// live is the View of a log that is still changing.
type live struct {
	mu      sync.RWMutex
	pairs   *pairs.Map
	watcher func([]Change)    // may be nil
	changed map[string][]byte // the changes since the call of track; nil while nothing is tracked
}

func newLive() *live { return &live{pairs: pairs.New()} }

// apply applies an encoded list of changes, which has been validated. It copies what it keeps, because a value is often a
// slice of a large buffer.
func (l *live) apply(list []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var applied []Change
	d := decoder{left: list}
	for range d.count(minChangeSize) {
		key, value := d.change()
		c := Change{Key: string(key), Value: bytes.Clone(value)}
		l.pairs.Set(c.Key, c.Value)
		if l.changed != nil {
			l.changed[c.Key] = c.Value
		}
		if l.watcher != nil {
			applied = append(applied, c)
		}
	}
	if len(applied) > 0 {
		l.watcher(applied)
	}
}

// watch sets the watcher, and passes it all pairs.
func (l *live) watch(watcher func([]Change)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.watcher = watcher
	if watcher == nil {
		return
	}
	all := make([]Change, 0, l.pairs.Len())
	for key, value := range l.pairs.Scan("") {
		all = append(all, Change{key, value})
	}
	watcher(all)
}

// track begins to collect changes, which a compaction needs while it copies a snapshot. The function that it
// returns ends the tracking, and returns the latest value of each changed key, or nil if the key was deleted.
func (l *live) track() func() map[string][]byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	changed := map[string][]byte{}
	l.changed = changed
	return func() map[string][]byte {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.changed = nil
		return changed
	}
}

// size returns the number of pairs and the bytes of their keys and values.
func (l *live) size() (count, bytes int64) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return int64(l.pairs.Len()), l.pairs.Size()
}

// snapshot returns the pairs as they are now.
func (l *live) snapshot() *pairs.Map {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.pairs.Clone()
}

func (l *live) Get(key string) ([]byte, bool) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.pairs.Get(key)
}

func (l *live) Scan(prefix string) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) { l.snapshot().Scan(prefix)(yield) }
}
