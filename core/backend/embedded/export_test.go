package embedded

import (
	"context"

	"github.com/iggykafka/gateway/core/backend"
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
		k := s.maintainer.compactor
		c := &compactor{logStorage: k.logStorage, topics: k.topics, replacer: k.replacer, limits: k.limits, keyLimit: s.keyLimit}
		c.round(context.Background())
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
func (s *Store) Retain() { _ = s.whileUp(func() error { s.retention.apply(); return nil }) }

// Tick runs one round of the maintainer's work.
func (s *Store) Tick() error {
	return s.whileUp(func() error {
		s.disk.checkDisk()
		s.checkpoints.syncFullSegments()
		return s.checkpoints.save(s.checkpoints.takeDirty(), false)
	})
}

// OpenFiles is how many segment files are open.
func (s *Store) OpenFiles() int {
	s.files.mu.Lock()
	defer s.files.mu.Unlock()
	return len(s.files.open)
}

// SegmentFiles returns the names of the files that a partition's log is in.
func (s *Store) SegmentFiles(id backend.Partition) (names []string) {
	p, err := s.topics.partition(id)
	if err != nil {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, g := range p.segments {
		names = append(names, s.dir.fs.PathBase(g.name))
	}
	return names
}

// Active returns the base offset of the active segment.
func (s *Store) Active(id backend.Partition) int64 {
	p, err := s.topics.partition(id)
	if err != nil {
		return -1
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if g := p.last(); g != nil {
		return g.base
	}
	return p.next
}

// Compacting reports whether a compaction is writing a file.
func (s *Store) Compacting() bool {
	found := false
	_ = s.meta.scan(plainKey(keyDropped), func([]byte, []byte) error { found = true; return nil })
	return found
}

// The bounds of the metadata store's log.
const (
	MemTable = memTable
	MetaLogs = metaLogs
)

// DropCache makes the metadata store read its tables again.
func (s *Store) DropCache() { s.meta.cache.Reserve(1 << 30)() }

// StopSupervisor keeps the store from reopening itself.
func (s *Store) StopSupervisor() { s.stopSupervisor() }

// Layout returns the stored layout version, apart from the shared log.
func (s *Store) Layout() string {
	stored, _ := s.meta.readLayout()
	return string(encodeLayout(stored.lasting))
}

// TransactionKeys counts the stored transaction indexes and aborted transactions.
func (s *Store) TransactionKeys() (n int) {
	for _, kind := range []byte{keyTransactions, keyAborted} {
		_ = s.meta.scan(plainKey(kind), func(_, _ []byte) error { n++; return nil })
	}
	return n
}

// Durable returns the offset below which a partition's records are known to be on disk.
func (s *Store) Durable(id backend.Partition) (offset int64) {
	offset, _ = readPartitionState(s, id, func(p *partition) int64 { return p.syncedBelow })
	return offset
}

// HasRoom reports whether the store does not take its disk for full.
func (s *Store) HasRoom() bool { return !s.dir.space.full.Load() }

// ClosedCleanly reports, after a successful Close, whether that has synced every partition.
func (s *Store) ClosedCleanly() bool {
	for _, t := range s.topics.all() {
		for _, p := range *t.partitions.Load() {
			if p.failure != nil {
				return false
			}
		}
	}
	return true
}

// WriteUnsynced hands a commit to the operating system, as if its sync had not finished yet.
func (s *Store) WriteUnsynced(text string) {
	s.meta.sync = false
	defer func() { s.meta.sync = s.cfg.Sync }()
	_ = s.meta.set(entryKey("test", "unsynced"), []byte(text), acknowledged)
}
