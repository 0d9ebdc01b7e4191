package embedded

import (
	"errors"
	"fmt"
	"math"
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

// meta is the pebble store and the rules for writing to it.
type meta struct {
	db    *pebble.DB
	fs    *walFS
	disk  *failStopFS
	cache *pebble.Cache
	log   *zap.Logger
	sync  bool // every commit reaches the disk
	// volatile: there is no log, and what is in the table for writes is lost unless
	// the store is closed.
	volatile bool
	readOnly bool
	// failed holds the first write error. Nothing reaches the disk after it.
	failed atomic.Pointer[error]
	// damaged is set once a table has failed its checksum. Reopening does not help.
	damaged atomic.Bool
	// recovering lets commits go on in memory after a failure, so that the store
	// can open for reading on a full disk.
	recovering atomic.Bool
	// blocked counts who waits for a flush. Pebble would retry one that fails for
	// ever, so while somebody waits, its error fails the store.
	blocked atomic.Int32
	// synced is the sequence number of a batch that has reached the disk, until the
	// next batch notes it in the log; otherwise 0.
	synced atomic.Uint64
	// layoutMu serializes changes of the layout version.
	layoutMu sync.Mutex
	// stuck: pebble panicked and may hold its locks for ever.
	stuck atomic.Bool
}

// durability says what a commit has reached when it returns.
type durability int

const (
	behind       durability = iota // nothing yet: a crash may lose it
	acknowledged                   // survives kill -9, and with storage.sync the loss of power
	durable                        // survives the loss of power
)

// access is what a pebble store is opened for.
type access int

const (
	readOnly access = iota // nothing in the directory changes
	written                // commits need not reach the disk
	synced                 // every commit reaches the disk
	volatile               // only closing keeps anything
	dryRun                 // commits succeed while recovering, and stay in memory
)

// The sizes of the metadata store in memory, in bytes. Pebble takes the memory of a
// table for writes out of the cache: one of the table's size alone holds no blocks.
const (
	memTable   = 4 << 20
	blockCache = 8 << 20
)

// metaLogs is how many logs there are, each as large as a table for writes, or as one
// commit that is larger: the last, and those that pebble keeps to be written over.
const metaLogs = 4

// pebbleFormat is the last version whose log does not note what has been synced: it
// would note syncs that walFS leaves out.
const pebbleFormat = pebble.FormatColumnarBlocks

// openMeta opens the pebble store in dir, or makes it unless it is read only.
// makeRoom is called when the disk is full, and reports whether it freed space.
func openMeta(dir string, fs vfs.FS, how access, log *zap.Logger, makeRoom func() bool) (*meta, error) {
	m := &meta{log: log, sync: how == synced, volatile: how == volatile, readOnly: how == readOnly,
		cache: pebble.NewCache(memTable + blockCache)}
	m.disk = newFailStopFS(fs, m.fail, makeRoom)
	m.fs = &walFS{FS: m.disk}
	if how == dryRun {
		m.fail(errDetached)
	}
	opts := &pebble.Options{
		FS:                 m.fs,
		ReadOnly:           how == readOnly,
		DisableWAL:         m.volatile,
		Cache:              m.cache,
		MemTableSize:       memTable,
		MaxOpenFiles:       metaOpenFiles,
		Logger:             metaLogger{m},
		FormatMajorVersion: pebbleFormat,
	}
	// Commits must not wait for compactions that a damaged table keeps failing.
	opts.L0StopWritesThreshold = math.MaxInt32
	logged := rate.Sometimes{Interval: time.Minute} // work is tried again for as long as it fails
	opts.EventListener = &pebble.EventListener{
		WriteStallBegin: func(pebble.WriteStallBeginInfo) { m.blocked.Add(1) },
		WriteStallEnd:   func() { m.blocked.Add(-1) },
		BackgroundError: func(err error) {
			if m.blocked.Load() > 0 {
				m.fail(err)
				return
			}
			m.fs.failed.Store(time.Now().UnixNano())
			logged.Do(func() {
				log.Warn("background work of the metadata store failed; will retry", zap.String("dir", dir), cause(err))
			})
		},
		// Without this, pebble would call damage fatal. Who reads it gets an error.
		DataCorruption: func(info pebble.DataCorruptionInfo) {
			m.damaged.Store(true)
			log.Error("the metadata store is damaged: restore the data directory from a backup, or run kafka-gateway storage repair",
				zap.String("file", info.Path), cause(info.Details))
		},
	}
	m.blocked.Add(1)
	db, err := pebble.Open(dir, opts)
	m.blocked.Add(-1)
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
	defer func() {
		if r := recover(); r != nil {
			m.stuck.Store(true)
			m.fail(fmt.Errorf("pebble: %v", r))
		}
		if m.rejects() {
			err = m.failure()
		}
	}()
	if m.rejects() {
		return nil // the deferred function has the error
	}
	if b.Empty() {
		return b.Close()
	}
	if sequence := m.synced.Swap(0); sequence != 0 {
		_ = b.LogData(pebblefile.SyncNote(sequence), nil) // never fails
	}
	opts, toDisk := pebble.Sync, false
	switch {
	case how == behind || m.volatile:
		opts = pebble.NoSync
	case how == durable || m.sync:
		toDisk = true
		m.fs.waiting.Add(1)
		defer m.fs.waiting.Add(-1)
	}
	if err := m.db.Apply(b, opts); err != nil {
		return storageError(err)
	}
	if toDisk {
		m.synced.Store(uint64(b.SeqNum()))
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

// scan calls fn for every key with the prefix, in order. What fn is given is
// only good during the call.
func (m *meta) scan(prefix []byte, fn func(key, value []byte) error) error {
	return m.scanRange(prefix, prefixEnd(prefix), fn)
}

// scanRange is scan from one key up to another, which is not included.
func (m *meta) scanRange(from, to []byte, fn func(key, value []byte) error) error {
	it, err := m.db.NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return storageError(err)
	}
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
		m.log.Error("metadata store failed and rejects all changes; it reopens when the disk accepts writes again", cause(err))
	}
}

// failure returns why commits no longer reach the disk, or nil.
func (m *meta) failure() error {
	if err := m.failed.Load(); err != nil {
		return *err
	}
	return nil
}

func (m *meta) rejects() bool {
	return m.failed.Load() != nil && (!m.recovering.Load() || m.stuck.Load())
}

// close closes pebble. After a panic it is left alone: it would not come back.
func (m *meta) close() (err error) {
	if m.stuck.Load() {
		return *m.failed.Load()
	}
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("pebble: %v", r)
		}
	}()
	// Damage to the end of a log looks like a crash, but damage to a table is
	// always detected. Unless the store is volatile, the flush may fail.
	if !m.readOnly && m.failure() == nil {
		m.blocked.Add(1)
		if err = m.db.Flush(); err == nil && m.volatile {
			err = m.failure()
		}
	}
	err = errors.Join(err, m.db.Close())
	m.cache.Unref()
	return err
}

// abandon closes pebble without changing anything more on the disk.
func (m *meta) abandon() {
	m.disk.detached.Store(true)
	m.close()
}

// metaLogger keeps pebble from ending the process.
type metaLogger struct{ m *meta }

func (l metaLogger) Infof(string, ...any) {}
func (l metaLogger) Errorf(format string, args ...any) {
	l.m.log.Warn("metadata store: " + fmt.Sprintf(format, args...))
}
func (l metaLogger) Fatalf(format string, args ...any) { l.m.fail(fmt.Errorf(format, args...)) }
