package protocol

import (
	"iter"
	"strings"

	"github.com/google/btree"

	"github.com/iggykafka/gateway/core/backend/iggy/journal"
)

// Content is the mirrored keys and values at one position. It is an immutable journal.View.
type Content struct {
	tree  *btree.BTreeG[journal.Change]
	bytes int64
}

// Builder makes one Content after another, which share memory. It is not safe for concurrent use.
type Builder struct{ next Content }

// NewBuilder returns an empty builder.
func NewBuilder() *Builder {
	return &Builder{Content{tree: btree.NewG(16, func(a, b journal.Change) bool { return a.Key < b.Key })}}
}

// Apply makes changes, and keeps their values.
func (b *Builder) Apply(changes []Change) {
	for _, change := range changes {
		var old journal.Change
		if c := change.Journal(); change.Delete {
			old, _ = b.next.tree.Delete(c)
		} else {
			old, _ = b.next.tree.ReplaceOrInsert(c)
			b.next.bytes += int64(len(c.Key) + len(c.Value))
		}
		b.next.bytes -= int64(len(old.Key) + len(old.Value))
	}
}

// Content returns the result so far, in constant time.
func (b *Builder) Content() *Content { return &Content{b.next.tree.Clone(), b.next.bytes} }

// Get implements journal.View.
func (c *Content) Get(key string) ([]byte, bool) {
	pair, ok := c.tree.Get(journal.Change{Key: key})
	return pair.Value, ok
}

// Scan implements journal.View.
func (c *Content) Scan(prefix string) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		c.tree.AscendGreaterOrEqual(journal.Change{Key: prefix}, func(pair journal.Change) bool {
			return strings.HasPrefix(pair.Key, prefix) && yield(pair.Key, pair.Value)
		})
	}
}

// Size returns the bytes of all keys and values.
func (c *Content) Size() int64 { return c.bytes }

// Page returns pairs from a key on until they reach a size, and the key that follows them, if any.
func (c *Content) Page(from string, size int) (pairs []Change, next string) {
	c.tree.AscendGreaterOrEqual(journal.Change{Key: from}, func(pair journal.Change) bool {
		if size <= 0 {
			next = pair.Key
			return false
		}
		pairs = append(pairs, NewChange(pair))
		size -= Size(pairs[len(pairs)-1])
		return true
	})
	return pairs, next
}
