package embedded

import (
	"cmp"
	"errors"

	"github.com/cockroachdb/pebble/v2"
)

// batch is a set of changes to the metadata store, a Pebble database, that are committed
// atomically. It is not a record batch. Setting or deleting a key cannot fail, because
// Pebble returns errors only for indexed batches, and this one is not indexed.
type batch struct {
	meta    *meta
	changes *pebble.Batch
	// err is the first error of the method clear. The commit then fails with it.
	err error
	// onCommit are called after a successful commit.
	onCommit []func()
}

func (m *meta) batch() *batch { return &batch{meta: m, changes: m.db.NewBatch()} }

func (b *batch) set(key, value []byte) { _ = b.changes.Set(key, value, nil) }
func (b *batch) delete(key []byte)     { _ = b.changes.Delete(key, nil) }

// change sets a key, or deletes it if the value is nil.
func (b *batch) change(key, value []byte) {
	if value == nil {
		b.delete(key)
	} else {
		b.set(key, value)
	}
}

// maxPointDeletions is the maximum number of keys that batch.clear deletes one by one.
const maxPointDeletions = 10_000

// clear deletes the keys in [from, to). It uses point deletions unless there
// are more than maxPointDeletions keys, because each range deletion slows down every
// reader for as long as it is in the memtable.
func (b *batch) clear(from, to []byte) {
	n := 0
	err := b.meta.scanRange(from, to, func(key, _ []byte) error {
		if n++; n > maxPointDeletions {
			return errStopScan
		}
		return b.changes.Delete(key, nil)
	})
	if errors.Is(err, errStopScan) {
		err = b.changes.DeleteRange(from, to, nil)
	}
	b.err = cmp.Or(b.err, err)
}

// clearPrefix is clear for the keys with a prefix.
func (b *batch) clearPrefix(prefix []byte) { b.clear(prefix, prefixEnd(prefix)) }

// commit applies the changes atomically with the given durability, and then calls the onCommit
// functions. The batch cannot be used afterwards.
func (b *batch) commit(how durability) error {
	if b.err != nil {
		return b.err
	}
	if err := b.meta.apply(b.changes, how); err != nil {
		return err
	}
	for _, f := range b.onCommit {
		f()
	}
	return nil
}
