package kv

import (
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

// Dump is a snapshot of all keys for a backup, including the commits that are not synced yet. Pebble's own Checkpoint
// would not do, because it writes to the volume, where an error would fail the live store.
type Dump struct {
	meta   *DB
	keys   *pebble.Iterator
	closed atomic.Bool
}

// Dump takes a snapshot of all keys, without any I/O. The result must be closed before the database is.
func (m *DB) Dump() (*Dump, error) {
	keys, err := m.db.NewIter(nil)
	return &Dump{meta: m, keys: keys}, err
}

// Each calls fn for every key, in order. The key and value are valid only during the call.
func (d *Dump) Each(fn func(key, value []byte) error) error {
	for ok := d.keys.First(); ok; ok = d.keys.Next() {
		value, err := d.keys.ValueAndErr()
		if err != nil {
			return err
		}
		if err := fn(d.keys.Key(), value); err != nil {
			return err
		}
	}
	return d.keys.Error()
}

// HeldBytes returns the size of the obsolete tables that the dump may keep on the disk. Any goroutine may call it.
func (d *Dump) HeldBytes() int64 {
	if d.closed.Load() || d.meta.panicked.Load() {
		return 0
	}
	return int64(d.meta.db.Metrics().Table.ZombieSize)
}

// Close may be called more than once.
func (d *Dump) Close() {
	if !d.closed.Swap(true) {
		_ = d.keys.Close() // Each has returned its error
	}
}
