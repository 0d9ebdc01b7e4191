// Package pairs holds the keys and values of the journal, or of a member's cache of it, in memory.
package pairs

import (
	"iter"
	"strings"

	"github.com/google/btree"
)

type pair struct {
	key   string
	value []byte
}

// Map is sorted by key, and is a journal.View. Any number of goroutines may read it while none
// calls Set or Clone.
type Map struct {
	tree  *btree.BTreeG[pair]
	bytes int64
}

// New returns an empty map.
func New() *Map {
	return &Map{tree: btree.NewG(32, func(a, b pair) bool { return a.key < b.key })}
}

// Set keeps a value, or deletes the key if value is nil.
func (m *Map) Set(key string, value []byte) {
	var old pair
	if value == nil {
		old, _ = m.tree.Delete(pair{key: key})
	} else {
		old, _ = m.tree.ReplaceOrInsert(pair{key, value})
		m.bytes += int64(len(key) + len(value))
	}
	m.bytes -= int64(len(old.key) + len(old.value))
}

// Clone returns a snapshot, in constant time.
func (m *Map) Clone() *Map { return &Map{m.tree.Clone(), m.bytes} }

// Len returns the number of keys.
func (m *Map) Len() int { return m.tree.Len() }

// Size returns the bytes of all keys and values.
func (m *Map) Size() int64 { return m.bytes }

// Get returns the value of a key.
func (m *Map) Get(key string) ([]byte, bool) {
	p, ok := m.tree.Get(pair{key: key})
	return p.value, ok
}

// Scan yields the pairs whose keys begin with a prefix.
func (m *Map) Scan(prefix string) iter.Seq2[string, []byte] { return m.ScanFrom(prefix, prefix) }

// ScanFrom is Scan from a key on.
func (m *Map) ScanFrom(prefix, first string) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		m.tree.AscendGreaterOrEqual(pair{key: first}, func(p pair) bool {
			return strings.HasPrefix(p.key, prefix) && yield(p.key, p.value)
		})
	}
}
