package journal

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"iter"
	"strings"
	"sync"

	"github.com/google/btree"
)

// tree holds the live pairs in key order. A clone is a snapshot that later
// changes do not affect.
type tree = btree.BTreeG[Change]

func newTree() *tree {
	return btree.NewG(32, func(a, b Change) bool { return a.Key < b.Key })
}

// sum is the checksum of all pairs, in order, lengths included.
func sum(t *tree) uint32 {
	var sum uint32
	var size [binary.MaxVarintLen64]byte
	add := func(b []byte) {
		sum = crc32.Update(sum, castagnoli, binary.AppendUvarint(size[:0], uint64(len(b))))
		sum = crc32.Update(sum, castagnoli, b)
	}
	t.Ascend(func(c Change) bool {
		add([]byte(c.Key))
		add(c.Value)
		return true
	})
	return sum
}

// live is a tree with the total size of its keys and values.
type live struct {
	mu      sync.RWMutex
	tree    *tree
	bytes   int64
	watcher func([]Change) // may be nil
}

func newLive() *live { return &live{tree: newTree()} }

// apply changes the tree. It copies what it keeps, because a value is often a
// slice of a large buffer.
func (l *live) apply(list []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var applied []Change
	each(list, func(key, value []byte) {
		c := Change{Key: string(key), Value: bytes.Clone(value)}
		if l.watcher != nil {
			applied = append(applied, c)
		}
		var old Change
		if c.Value == nil {
			old, _ = l.tree.Delete(c)
		} else {
			l.bytes += pairSize(c)
			old, _ = l.tree.ReplaceOrInsert(c)
		}
		l.bytes -= pairSize(old)
	})
	if len(applied) > 0 {
		l.watcher(applied)
	}
}

// watch sets the watcher, and passes it all pairs.
func (l *live) watch(watcher func([]Change)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.watcher = watcher; watcher == nil {
		return
	}
	all := make([]Change, 0, l.tree.Len())
	l.tree.Ascend(func(c Change) bool {
		all = append(all, c)
		return true
	})
	watcher(all)
}

// size returns the number of pairs and the bytes of their keys and values.
func (l *live) size() (pairs, bytes int64) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return int64(l.tree.Len()), l.bytes
}

func (l *live) get(key string) ([]byte, bool) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	c, found := l.tree.Get(Change{Key: key})
	return c.Value, found
}

// moment returns a snapshot of the tree.
func (l *live) moment() *tree {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.tree.Clone()
}

func pairSize(c Change) int64 { return int64(len(c.Key) + len(c.Value)) }

// scan yields the pairs with a prefix. The tree must not change meanwhile.
func scan(t *tree, prefix string) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		t.AscendGreaterOrEqual(Change{Key: prefix}, func(c Change) bool {
			return strings.HasPrefix(c.Key, prefix) && yield(c.Key, c.Value)
		})
	}
}
