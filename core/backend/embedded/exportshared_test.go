package embedded

import (
	"cmp"
	"context"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/durability"
)

// LimitSharedLog sets the size from which an append syncs its own segment, and that of the shared
// log. It precedes Start.
func (s *Store) LimitSharedLog(largeAppend, maxBytes int64) {
	s.sharedLogLimits = durability.Limits{LargeAppend: largeAppend, MaxBytes: cmp.Or(maxBytes, durability.DefaultLimits.MaxBytes)}
}

// Trim runs one round of the shared log's background work.
func (s *Store) Trim() {
	_ = s.whileUp(func() error { s.shared.Trim(context.Background()); return nil })
}

// MarkFull makes the disk count as full, until its space is measured again.
func (s *Store) MarkFull() { s.dir.Space.SetFull(true) }

// BatchesBehindAGap returns how many committed batches of a partition still wait to be shown.
func (s *Store) BatchesBehindAGap(id backend.Partition) int {
	p, _ := s.topics.Partition(id)
	log, _ := p.Snapshot(0)
	return log.Waiting
}
