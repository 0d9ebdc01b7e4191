package kv

import (
	"cmp"
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
)

// Batch is a set of changes to the metadata store, a Pebble database, that are committed
// atomically. It is not a record batch. Setting or deleting a key cannot fail, because
// Pebble returns errors only for indexed batches, and this one is not indexed.
type Batch struct {
	meta    *DB
	changes *pebble.Batch
	// err is the first error of the method Clear. The commit then fails with it.
	err error
	// onCommit are called after a successful commit.
	onCommit []func()
	// Queued, if set, is called with storage.sync once the batch has its place in the write-ahead log, before Commit
	// waits for the sync. Any later batch is applied after this one, and may share that sync.
	Queued func()
}

// Batch returns an empty batch.
func (m *DB) Batch() *Batch { return &Batch{meta: m, changes: m.db.NewBatch()} }

// Set stores a value.
func (b *Batch) Set(key, value []byte) { _ = b.changes.Set(key, value, nil) }

// Delete deletes a key.
func (b *Batch) Delete(key []byte) { _ = b.changes.Delete(key, nil) }

// Change sets a key, or deletes it if the value is nil.
func (b *Batch) Change(key, value []byte) {
	if value == nil {
		b.Delete(key)
	} else {
		b.Set(key, value)
	}
}

// maxPointDeletions is the maximum number of keys that Clear deletes one by one.
const maxPointDeletions = 10_000

// Clear deletes the keys in [from, to). It uses point deletions unless there
// are more than maxPointDeletions keys, because each range deletion slows down every
// reader for as long as it is in the memtable.
func (b *Batch) Clear(from, to []byte) {
	n := 0
	err := b.meta.ScanRange(from, to, func(key, _ []byte) error {
		n++
		if n > maxPointDeletions {
			return ErrStopScan
		}
		return b.changes.Delete(key, nil)
	})
	if errors.Is(err, ErrStopScan) {
		err = b.changes.DeleteRange(from, to, nil)
	}
	b.err = cmp.Or(b.err, err)
}

// ClearPrefix is Clear for the keys with a prefix.
func (b *Batch) ClearPrefix(prefix []byte) { b.Clear(prefix, schema.PrefixEnd(prefix)) }

// Len returns the size of the changes in bytes.
func (b *Batch) Len() int { return b.changes.Len() }

// Err returns the error of Clear with which the commit would fail, or nil.
func (b *Batch) Err() error { return b.err }

// OnCommit has f called after a successful commit.
func (b *Batch) OnCommit(f func()) { b.onCommit = append(b.onCommit, f) }

// Commit applies the changes atomically with the given guarantee, and then calls the onCommit
// functions. The batch cannot be used afterwards.
func (b *Batch) Commit(how Guarantee) error {
	if b.err != nil {
		return b.err
	}
	if err := b.meta.apply(b.changes, how, b.Queued); err != nil {
		return err
	}
	for _, f := range b.onCommit {
		f()
	}
	return nil
}
