package embedded

import (
	"io"

	"github.com/iggykafka/gateway/core/backend"
)

// SetMetadata stores any key, however malformed.
func (s *Store) SetMetadata(key, value string) error {
	return s.meta.set([]byte(key), []byte(value), durable)
}

// RaiseLayoutForCompaction does what precedes a store's first compaction.
func (s *Store) RaiseLayoutForCompaction() error { return s.meta.raiseLayout(layoutCompacted) }

// FlushMetadata moves the metadata from memory to a table.
func (s *Store) FlushMetadata() error { return s.meta.db.Flush() }

// FindMetadataDamaged acts as if a table had failed its checksum.
func (s *Store) FindMetadataDamaged() { s.meta.damaged.Store(true) }

// Rewriter returns a function that replaces a partition's first segment with what fill writes.
func (s *Store) Rewriter(id backend.Partition) func(fill func(io.Writer) error) error {
	p, _ := s.topics.partition(id)
	p.mu.Lock()
	defer p.mu.Unlock()
	group := []*segment{p.segments[0]}
	return func(fill func(io.Writer) error) error {
		return s.replacer.rewrite(p, group, s.replacer.newReplacement(p, group), fill)
	}
}
