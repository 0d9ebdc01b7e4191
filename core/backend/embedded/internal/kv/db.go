package kv

import (
	"errors"
	"fmt"
	"math"
	"os"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/crlib/fifo"
	"github.com/cockroachdb/pebble/v2"
	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv/pebblefile"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/storeerr"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
)

// DB is the metadata store, a Pebble key-value database. Each commit chooses its own guarantee.
// After the first write error the store has "failed": it still serves reads, but writes nothing to
// disk until it is reopened.
type DB struct {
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
	// retries a failed flush for ever, so a flush's error marks the store as failed while the
	// count is above zero. The operations would otherwise hang.
	flushWaiters atomic.Int32
	// flushResult is the result of the latest memtable flush. A background error of Pebble fails the store only if
	// it is this result, and flushWaiters is above zero. Neither condition is enough alone:
	//
	//   - While an operation waits, the error may be that of a compaction or of statistics, for which nothing waits.
	//   - Pebble also reports an error for a successful flush that had nothing to write.
	flushResult atomic.Pointer[error]
	// lastSynced is the sequence number of the last batch synced to disk. The next commit writes
	// that number to the write-ahead log, and resets this field to 0. The next start uses the number
	// to classify unreadable log entries: synced ones are damaged, and others may have been lost in
	// a power failure. See pebblefile.SyncNote.
	lastSynced atomic.Uint64
	// panicked is set after a panic in Pebble, which may never release its locks.
	panicked atomic.Bool
	// pauses delays background work that cannot read a table.
	pauses pauseFS
}

// Guarantee is what a commit guarantees when it returns. The level Acknowledged is for changes
// that are confirmed to a client.
type Guarantee int

const (
	Buffered     Guarantee = iota // a crash may lose it
	Written                       // survives kill -9
	Acknowledged                  // Written, and with storage.sync Durable
	Durable                       // survives a power failure
)

// Access is the mode in which the metadata store is opened.
type Access int

const (
	ReadOnly      Access = iota // nothing in the directory changes
	WriteUnsynced               // only durable commits are synced to disk
	WriteSynced                 // acknowledged commits are synced too
	Volatile                    // changes persist only on close
	DryRun                      // recovery may commit, but nothing reaches the disk
)

// OpenFiles is the maximum number of files that the database keeps open.
const OpenFiles = 100

// The memory sizes of the metadata store, in bytes. Pebble charges the memtable
// to the block cache, so the cache is created with the sum of both. Otherwise
// it would hold no blocks.
const (
	MemTable   = 4 << 20
	blockCache = 8 << 20
)

// pebbleFormat is the last format version whose write-ahead log does not record
// sync offsets. Later versions would record syncs that walFS skips.
const pebbleFormat = pebble.FormatColumnarBlocks

// Open opens the Pebble database in dir, and creates it unless the mode is
// ReadOnly. freeSpace is called when the disk is full, and reports whether it
// freed space.
func Open(dir string, fs *volume.FS, how Access, log *zap.Logger, freeSpace func() bool) (*DB, error) {
	m := &DB{log: log, sync: how == WriteSynced, volatile: how == Volatile, readOnly: how == ReadOnly,
		cache: pebble.NewCache(MemTable + blockCache)}
	m.disk = newFailStopFS(fs, m.Fail, freeSpace)
	m.fs = &walFS{FS: m.disk, writesZeros: m.sync}
	m.pauses = pauseFS{FS: m.fs, closing: make(chan struct{}), stacksKnown: linksTestedPebble()}
	if !m.pauses.stacksKnown && (how == WriteUnsynced || how == WriteSynced) {
		log.Info("this program was not built with the tested version of Pebble: while the disk fails, the metadata store may respond slowly",
			zap.String("tested", testedPebble))
	}
	if how == DryRun {
		m.Fail(ErrDetached) // start as a failed store, whose writes stay in memory
	}
	if how == WriteUnsynced || how == WriteSynced {
		// A new database has no directory yet.
		if err := m.disk.try(func() error { return writeBackManifests(fs, dir) }); !errors.Is(err, os.ErrNotExist) {
			_ = m.disk.detachOnError(err)
		}
	}
	opts := &pebble.Options{
		FS:                 m.pauses,
		ReadOnly:           how == ReadOnly,
		DisableWAL:         m.volatile,
		Cache:              m.cache,
		MemTableSize:       MemTable,
		LoadBlockSema:      fifo.NewSemaphore(volume.ConcurrentMetadataReads),
		MaxOpenFiles:       OpenFiles,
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
		FlushEnd:        func(info pebble.FlushInfo) { m.flushResult.Store(&info.Err) },
		BackgroundError: func(err error) {
			defer m.pauses.afterBackgroundError()
			// A flush has failed while an operation is waiting for it; see flushResult.
			if m.flushWaiters.Load() > 0 && errors.Is(err, storeerr.Load(&m.flushResult)) {
				m.Fail(err)
				return
			}
			m.fs.lastFailure.Store(time.Now().UnixNano())
			logLimit.Do(func() {
				log.Warn("background work of the metadata store failed; will retry", zap.String("dir", dir), storeerr.Field(err))
			})
		},
		// By default, Pebble treats corruption as fatal. With this callback, only
		// the read fails.
		DataCorruption: func(info pebble.DataCorruptionInfo) {
			m.MarkDamaged()
			log.Error("the metadata store is damaged: restore the data directory from a backup, or run kafka-gateway storage repair",
				zap.String("file", info.Path), storeerr.Field(info.Details))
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
// only reopening it shows whether the batch reached the disk. queued is [Batch.Queued].
func (m *DB) apply(b *pebble.Batch, how Guarantee, queued func()) (err error) {
	commit := &unsyncedCommit{done: make(chan struct{})}
	defer close(commit.done) // runs last, so that a waiter sees the failure
	defer func() {
		if r := recover(); r != nil {
			m.panicked.Store(true)
			m.Fail(fmt.Errorf("pebble: %v", r))
		}
		if m.rejectsCommits() {
			err = m.Failure()
		}
	}()
	if m.rejectsCommits() {
		return nil // the deferred function sets the error
	}
	if b.Empty() {
		if how == Acknowledged {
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
	case how == Buffered || m.volatile:
		opts = pebble.NoSync
	case how == Durable || how == Acknowledged && m.sync:
		toDisk = true
		m.fs.durableCommits.Add(1)
		defer m.fs.durableCommits.Add(-1)
	}
	if toDisk && m.sync {
		if err = m.unsynced.apply(m.db, b, commit, queued); err == nil && m.Failure() == nil {
			m.unsynced.show(commit)
		}
	} else {
		err = m.db.Apply(b, opts)
	}
	if err != nil {
		m.Fail(err)
		return storeerr.Wrap(err)
	}
	if toDisk {
		m.lastSynced.Store(uint64(b.SeqNum()))
	}
	return b.Close()
}

// Set stores a value, or deletes the key if the value is nil.
func (m *DB) Set(key, value []byte, how Guarantee) error {
	b := m.Batch()
	b.Change(key, value)
	return b.Commit(how)
}

// Fail stops all writes to the disk, and logs the first error.
func (m *DB) Fail(err error) {
	wrapped := fmt.Errorf("%w: metadata store: %w", backend.ErrStorage, storeerr.OneLine(err))
	first := m.failed.CompareAndSwap(nil, &wrapped)
	m.disk.detached.Store(true)
	if first {
		m.log.Error("metadata store failed and rejects all changes; it reopens when the disk accepts writes again", storeerr.Field(err))
	}
}

// Failure returns why commits no longer reach the disk, or nil.
func (m *DB) Failure() error { return storeerr.Load(&m.failed) }

// MarkDamaged records that a table has failed its checksum.
func (m *DB) MarkDamaged() { m.damaged.Store(true) }

// Damaged reports whether a table has failed its checksum. Reopening does not help.
func (m *DB) Damaged() bool { return m.damaged.Load() }

// SetRecovering says whether recovery runs, whose commits go on in memory after a failure.
func (m *DB) SetRecovering(on bool) { m.recovering.Store(on) }

// Flush moves the commits from memory to a table.
func (m *DB) Flush() error { return m.db.Flush() }

// DropCache makes the next reads of tables go to the disk, for tests of damage.
func (m *DB) DropCache() { m.cache.Reserve(1 << 30)() }

// rejectsCommits reports whether commits must fail. After a write error they do, except during
// recovery, which may continue in memory as long as Pebble has not panicked.
func (m *DB) rejectsCommits() bool {
	return m.failed.Load() != nil && (!m.recovering.Load() || m.panicked.Load())
}

// Close closes Pebble. It does not try after a panic, because the call could
// block for ever.
func (m *DB) Close() (err error) {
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
	if !m.readOnly && m.Failure() == nil {
		m.flushWaiters.Add(1)
		if err = m.Flush(); err == nil && m.volatile {
			err = m.Failure()
		}
	}
	close(m.pauses.closing)
	err = errors.Join(err, m.db.Close())
	m.cache.Unref()
	return err
}

// Abandon closes Pebble without writing anything more to disk.
func (m *DB) Abandon() {
	m.disk.detached.Store(true)
	m.Close()
}

// metaLogger keeps Pebble's fatal errors from exiting the process.
type metaLogger struct{ m *DB }

func (l metaLogger) Infof(string, ...any) {}

func (l metaLogger) Errorf(format string, args ...any) {
	l.m.log.Warn("metadata store: " + fmt.Sprintf(format, args...))
}

func (l metaLogger) Fatalf(format string, args ...any) { l.m.Fail(fmt.Errorf(format, args...)) }
