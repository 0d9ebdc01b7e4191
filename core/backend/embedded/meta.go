package embedded

import (
	"errors"
	"fmt"
	"math"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/pebblefile"
)

// meta is the metadata store, a Pebble key-value database. Each commit chooses its own durability.
// After the first write error the store has "failed": it still serves reads, but writes nothing to
// disk until it is reopened.
type meta struct {
	db *pebble.DB
	// Pebble's writes pass through two file system wrappers. The first, fs, skips unneeded fsyncs.
	// The second, disk, hides write errors from Pebble. Once disk.detached is set, as it is after
	// the first error, no write reaches the real disk.
	fs    *walFS
	disk  *failStopFS
	cache *pebble.Cache
	log   *zap.Logger
	sync  bool // acknowledged commits are synced to disk
	// unsynced is used only if sync is set.
	unsynced unsyncedCommits
	// volatile means that there is no write-ahead log: the memtable is lost unless
	// the store is closed.
	volatile bool
	readOnly bool
	// failed holds the first write error. Nothing reaches the disk after it.
	failed atomic.Pointer[error]
	// damaged is set once a Pebble table file has failed its checksum. Reopening does not help.
	damaged atomic.Bool
	// recovering lets commits go on in memory after a failure, so that the store
	// can open for reading on a full disk.
	recovering atomic.Bool
	// flushWaiters counts the operations that are waiting for a memtable flush. Pebble
	// retries a failed flush for ever, so a background error marks the store as failed while the
	// count is above zero. The operations would otherwise hang.
	flushWaiters atomic.Int32
	// lastSynced is the sequence number of the last batch synced to disk. The next commit writes
	// that number to the write-ahead log, and resets this field to 0. The next start uses the number
	// to classify unreadable log entries: synced ones are damaged, and others may have been lost in
	// a power failure. See pebblefile.SyncNote.
	lastSynced atomic.Uint64
	// layoutMu serializes changes of the version of the on-disk format; see changeLayout. It guards
	// layout, which is read on first use.
	layoutMu sync.Mutex
	layout   layout
	// panicked is set after a panic in Pebble, which may never release its locks.
	panicked atomic.Bool
	// pauses delays background work that cannot read a table.
	pauses pauseFS
}

// durability is what a commit guarantees when it returns. The level "acknowledged" is for changes
// that are confirmed to a client.
type durability int

const (
	buffered     durability = iota // a crash may lose it
	acknowledged                   // survives kill -9, and with storage.sync a power failure
	durable                        // survives a power failure
)

// access is the mode in which the metadata store is opened.
type access int

const (
	readOnly      access = iota // nothing in the directory changes
	writeUnsynced               // only durable commits are synced to disk
	writeSynced                 // acknowledged commits are synced too
	volatile                    // changes persist only on close
	dryRun                      // recovery may commit, but nothing reaches the disk
)

// The memory sizes of the metadata store, in bytes. Pebble charges the memtable
// to the block cache, so the cache is created with the sum of both. Otherwise
// it would hold no blocks.
const (
	memTable   = 4 << 20
	blockCache = 8 << 20
)

// metaLogs is the number of write-ahead logs: the current one, and those that Pebble keeps for
// reuse. Only tests use it. Each is as large as the memtable, or as a single larger commit.
const metaLogs = 4

// pebbleFormat is the last format version whose write-ahead log does not record
// sync offsets. Later versions would record syncs that walFS skips.
const pebbleFormat = pebble.FormatColumnarBlocks

// openMeta opens the Pebble database in dir, and creates it unless the mode is
// readOnly. freeSpace is called when the disk is full, and reports whether it
// freed space.
func openMeta(dir string, fs vfs.FS, how access, log *zap.Logger, freeSpace func() bool) (*meta, error) {
	m := &meta{log: log, sync: how == writeSynced, volatile: how == volatile, readOnly: how == readOnly,
		cache: pebble.NewCache(memTable + blockCache)}
	m.disk = newFailStopFS(fs, m.fail, freeSpace)
	m.fs = &walFS{FS: m.disk}
	m.pauses = pauseFS{FS: m.fs, closing: make(chan struct{})}
	if how == dryRun {
		m.fail(errDetached) // start as a failed store, whose writes stay in memory
	}
	if how == writeUnsynced || how == writeSynced {
		// A new database has no directory yet.
		if err := m.disk.try(func() error { return writeBackManifests(fs, dir) }); !errors.Is(err, os.ErrNotExist) {
			_ = m.disk.detachOnError(err)
		}
	}
	opts := &pebble.Options{
		FS:                 m.pauses,
		ReadOnly:           how == readOnly,
		DisableWAL:         m.volatile,
		Cache:              m.cache,
		MemTableSize:       memTable,
		MaxOpenFiles:       metaOpenFiles,
		Logger:             metaLogger{m},
		FormatMajorVersion: pebbleFormat,
	}
	// Never stall commits to wait for Pebble's compactions, which fail for ever if a table is
	// damaged.
	opts.L0StopWritesThreshold = math.MaxInt32
	logLimit := rate.Sometimes{Interval: time.Minute} // Pebble retries failed work indefinitely
	opts.EventListener = &pebble.EventListener{
		WriteStallBegin: func(pebble.WriteStallBeginInfo) { m.flushWaiters.Add(1) },
		WriteStallEnd:   func() { m.flushWaiters.Add(-1) },
		BackgroundError: func(err error) {
			defer m.pauses.pauseIn(collectingStatistics) // the other callers hold the database's lock
			if m.flushWaiters.Load() > 0 {
				m.fail(err)
				return
			}
			m.fs.lastFailure.Store(time.Now().UnixNano())
			logLimit.Do(func() {
				log.Warn("background work of the metadata store failed; will retry", zap.String("dir", dir), errorField(err))
			})
		},
		// By default, Pebble treats corruption as fatal. With this callback, only
		// the read fails.
		DataCorruption: func(info pebble.DataCorruptionInfo) {
			m.damaged.Store(true)
			log.Error("the metadata store is damaged: restore the data directory from a backup, or run kafka-gateway storage repair",
				zap.String("file", info.Path), errorField(info.Details))
		},
	}
	m.flushWaiters.Add(1) // Open may wait for a memtable flush
	db, err := pebble.Open(dir, opts)
	m.flushWaiters.Add(-1)
	if err != nil {
		m.cache.Unref()
		return nil, err
	}
	m.db = db
	return m, nil
}

// apply writes a batch and closes it. After an error the store has failed, and
// only reopening it shows whether the batch reached the disk.
func (m *meta) apply(b *pebble.Batch, how durability) (err error) {
	commit := &unsyncedCommit{done: make(chan struct{})}
	defer close(commit.done) // runs last, so that a waiter sees the failure
	defer func() {
		if r := recover(); r != nil {
			m.panicked.Store(true)
			m.fail(fmt.Errorf("pebble: %v", r))
		}
		if m.rejectsCommits() {
			err = m.failure()
		}
	}()
	if m.rejectsCommits() {
		return nil // the deferred function sets the error
	}
	if b.Empty() {
		if how == acknowledged {
			m.unsynced.await() // the batch may be empty because an unsynced one has deleted its keys
		}
		return b.Close()
	}
	if sequence := m.lastSynced.Swap(0); sequence != 0 {
		_ = b.LogData(pebblefile.SyncNote(sequence), nil) // never fails
	}
	// pebble.Sync alone only hands the batch to the operating system. walFS performs the fsync only
	// while its counter durableCommits is above zero.
	opts, toDisk := pebble.Sync, false
	switch {
	case how == buffered || m.volatile:
		opts = pebble.NoSync
	case how == durable || m.sync:
		toDisk = true
		m.fs.durableCommits.Add(1)
		defer m.fs.durableCommits.Add(-1)
	}
	if toDisk && m.sync {
		if err = m.unsynced.apply(m.db, b, commit); err == nil && m.failure() == nil {
			m.unsynced.show(commit)
		}
	} else {
		err = m.db.Apply(b, opts)
	}
	if err != nil {
		m.fail(err)
		return storageError(err)
	}
	if toDisk {
		m.lastSynced.Store(uint64(b.SeqNum()))
	}
	return b.Close()
}

// set stores a value, or deletes the key if the value is nil.
func (m *meta) set(key, value []byte, how durability) error {
	b := m.batch()
	b.change(key, value)
	return b.commit(how)
}

// get returns a copy of the value, or nil when there is none.
func (m *meta) get(key []byte) ([]byte, error) {
	v, closer, err := m.db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, storageError(err)
	}
	defer closer.Close()
	return append([]byte{}, v...), nil
}

// storageError wraps an error in backend.ErrStorage. It returns nil for nil.
func storageError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", backend.ErrStorage, err)
}

// syncedIter returns an iterator over the keys with the prefix, as clients may see them: with
// storage.sync, it leaves out the commits that are not synced yet.
func (m *meta) syncedIter(prefix []byte) (*pebble.Iterator, error) {
	return m.unsynced.newIter(m.db, prefix, prefixEnd(prefix))
}

// scanSynced is scan for what clients may see; see syncedIter.
func (m *meta) scanSynced(prefix []byte, fn func(key, value []byte) error) error {
	it, err := m.syncedIter(prefix)
	if err != nil {
		return err
	}
	return scanAndClose(it, fn)
}

// scan calls fn for every key with the prefix, in order. The key and value are
// valid only during the call.
func (m *meta) scan(prefix []byte, fn func(key, value []byte) error) error {
	return m.scanRange(prefix, prefixEnd(prefix), fn)
}

// scanRange is scan for the keys in [from, to).
func (m *meta) scanRange(from, to []byte, fn func(key, value []byte) error) error {
	it, err := m.db.NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return storageError(err)
	}
	return scanAndClose(it, fn)
}

func scanAndClose(it *pebble.Iterator, fn func(key, value []byte) error) error {
	for ok := it.First(); ok; ok = it.Next() {
		if err := fn(it.Key(), it.Value()); err != nil {
			err = fmt.Errorf("%w: metadata store, key %x: %w", backend.ErrStorage, it.Key(), err)
			it.Close()
			return err
		}
	}
	return storageError(errors.Join(it.Error(), it.Close()))
}

// fail stops all writes to the disk, and logs the first error.
func (m *meta) fail(err error) {
	wrapped := fmt.Errorf("%w: metadata store: %w", backend.ErrStorage, oneLine{err})
	first := m.failed.CompareAndSwap(nil, &wrapped)
	m.disk.detached.Store(true)
	if first {
		m.log.Error("metadata store failed and rejects all changes; it reopens when the disk accepts writes again", errorField(err))
	}
}

// failure returns why commits no longer reach the disk, or nil.
func (m *meta) failure() error { return loadError(&m.failed) }

// rejectsCommits reports whether commits must fail. After a write error they do, except during
// recovery, which may continue in memory as long as Pebble has not panicked.
func (m *meta) rejectsCommits() bool {
	return m.failed.Load() != nil && (!m.recovering.Load() || m.panicked.Load())
}

// close closes Pebble. It does not try after a panic, because the call could
// block for ever.
func (m *meta) close() (err error) {
	if m.panicked.Load() {
		return *m.failed.Load()
	}
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("pebble: %v", r)
		}
	}()
	m.unsynced.close()
	// Flush the memtable to a table file: corruption at the end of the write-ahead
	// log looks like a crash, but in a table it is always detected. A failed flush
	// loses data only if the store is volatile.
	if !m.readOnly && m.failure() == nil {
		m.flushWaiters.Add(1)
		if err = m.db.Flush(); err == nil && m.volatile {
			err = m.failure()
		}
	}
	close(m.pauses.closing)
	err = errors.Join(err, m.db.Close())
	m.cache.Unref()
	return err
}

// abandon closes Pebble without writing anything more to disk.
func (m *meta) abandon() {
	m.disk.detached.Store(true)
	m.close()
}

// metaLogger keeps Pebble's fatal errors from exiting the process.
type metaLogger struct{ m *meta }

func (l metaLogger) Infof(string, ...any) {}
func (l metaLogger) Errorf(format string, args ...any) {
	l.m.log.Warn("metadata store: " + fmt.Sprintf(format, args...))
}
func (l metaLogger) Fatalf(format string, args ...any) { l.m.fail(fmt.Errorf(format, args...)) }
