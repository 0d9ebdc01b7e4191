package embedded

import (
	"context"
	"io"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/partition"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
)

// whileUp runs background work of the store, unless it is closed.
func (s *Store) whileUp(work func() error) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.lifecycle.RUnlock()
	return work()
}

// Compact runs one round of compaction.
func (s *Store) Compact() {
	_ = s.whileUp(func() error {
		s.newCompactor(&s.components).Round(context.Background())
		return nil
	})
}

// Reopen reopens the store in place of the supervisor. It stops that, which might otherwise reopen it again at any later time.
func (s *Store) Reopen() error {
	s.stopSupervisor()
	return s.reopen(context.Background())
}

// LimitKeys sets the maximum number of keys per compaction pass.
func (s *Store) LimitKeys(n int) { s.keyLimit = n }

// Retain applies retention now.
func (s *Store) Retain() { _ = s.whileUp(func() error { s.retention.Apply(); return nil }) }

// Tick runs one round of the maintainer's work.
func (s *Store) Tick() error {
	return s.whileUp(func() error {
		s.disk.CheckDisk()
		s.mode.SyncQueued()
		return s.checkpoints.Save(s.checkpoints.TakeDirty(), false)
	})
}

// OpenFiles is how many segment files are open.
func (s *Store) OpenFiles() int { return s.files.Len() }

// SegmentFiles returns the names of the files that a partition's log is in.
func (s *Store) SegmentFiles(id backend.Partition) (names []string) {
	p, err := s.topics.Partition(id)
	if err != nil {
		return nil
	}
	log, _ := p.Snapshot(0)
	for _, g := range log.Segments {
		names = append(names, s.dir.FS.PathBase(g.Name))
	}
	return names
}

// Active returns the base offset of the active segment.
func (s *Store) Active(id backend.Partition) int64 {
	p, err := s.topics.Partition(id)
	if err != nil {
		return -1
	}
	status, _ := p.Status()
	if status.Last.File != nil {
		return status.Last.Base
	}
	return status.Next
}

// Compacting reports whether a compaction is writing a file.
func (s *Store) Compacting() bool {
	found := false
	_ = s.meta.Scan(schema.PlainKey(schema.KeyDropped), func([]byte, []byte) error { found = true; return nil })
	return found
}

// The bounds of the metadata store's log.
const (
	MemTable = kv.MemTable
	MetaLogs = 4 // the current one, and those that Pebble keeps for reuse
)

// DropCache makes the metadata store read its tables again.
func (s *Store) DropCache() { s.meta.DropCache() }

// StopSupervisor keeps the store from reopening itself.
func (s *Store) StopSupervisor() { s.stopSupervisor() }

// TransactionKeys counts the stored transaction indexes and aborted transactions.
func (s *Store) TransactionKeys() (n int) {
	for _, kind := range []byte{schema.KeyTransactions, schema.KeyAborted} {
		_ = s.meta.Scan(schema.PlainKey(kind), func(_, _ []byte) error { n++; return nil })
	}
	return n
}

// Durable returns the offset below which a partition's records are known to be on disk.
func (s *Store) Durable(id backend.Partition) (offset int64) {
	if status, err := onPartition(s, id, (*partition.Log).Status); err == nil {
		return status.SyncedBelow
	}
	return 0
}

// HasRoom reports whether the store does not take its disk for full.
func (s *Store) HasRoom() bool { return !s.dir.Space.Full() }

// ClosedCleanly reports, after a successful Close, whether that has synced every partition.
func (s *Store) ClosedCleanly() bool {
	for _, t := range s.topics.All() {
		for _, p := range t.Logs() {
			if p.Err() != nil {
				return false
			}
		}
	}
	return true
}

// WriteUnsynced hands a commit to the operating system, as if its sync had not finished yet.
func (s *Store) WriteUnsynced(text string) {
	_ = s.meta.Set(schema.EntryKey("test", "unsynced"), []byte(text), kv.Written)
}

// StopMaintainer ends the background work, so that queued syncs wait for Close.
func (s *Store) StopMaintainer() { s.maintainer.stop() }

// BackUp writes an archive without the socket. It may hold maxHeld deleted files.
func (s *Store) BackUp(to io.Writer, maxHeld int) error {
	ctx, abort := context.WithCancelCause(context.Background())
	defer abort(nil)
	source := *s.maintainer.backups
	source.MaxHeld = maxHeld
	return source.Write(ctx, abort, to)
}
