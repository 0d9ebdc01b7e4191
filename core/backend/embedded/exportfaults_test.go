package embedded

import (
	"io"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv"
)

// SetMetadata stores any key, however malformed.
func (s *Store) SetMetadata(key, value string) error {
	return s.meta.Set([]byte(key), []byte(value), kv.Durable)
}

// FlushMetadata moves the metadata from memory to a table.
func (s *Store) FlushMetadata() error { return s.meta.Flush() }

// FindMetadataDamaged acts as if a table had failed its checksum.
func (s *Store) FindMetadataDamaged() { s.meta.MarkDamaged() }

// Rewriter returns a function that replaces a partition's first segment with what fill writes.
func (s *Store) Rewriter(id backend.Partition) func(fill func(io.Writer) error) error {
	p, _ := s.topics.Partition(id)
	log, _ := p.Snapshot(0)
	group := log.Segments[:1]
	return func(fill func(io.Writer) error) error {
		return s.replacer.Rewrite(p, group, s.replacer.NewReplacement(p, group), fill)
	}
}

// CompactFromStart runs a round of compaction in which all of a partition counts as dirty.
func (s *Store) CompactFromStart(id backend.Partition) {
	p, _ := s.topics.Partition(id)
	p.Compaction.Below = 0
	s.Compact()
}

// CloseOnlyTheLog leaves a partition as a call finds it that has looked it up just before its topic was deleted.
func (s *Store) CloseOnlyTheLog(id backend.Partition) {
	p, _ := s.topics.Partition(id)
	p.Close()
}

// FailMetadataWith acts as if a write of the metadata had failed.
func (s *Store) FailMetadataWith(err error) { s.meta.Fail(err) }
