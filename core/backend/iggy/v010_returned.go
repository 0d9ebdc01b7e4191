package iggy

import (
	"context"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// This file passes the reads of clients through partition/v010_shown.go. It can go with scripts/repair-iggy-0.10.sh,
// which Apache's https://github.com/apache/iggy/pull/4988 makes needless.

// guardsStarts reports whether retention has to be applied before a read, because deleted segments can return.
func (s *Store) guardsStarts() bool { return !s.opts.skipCleanup && s.logs.SegmentsReturn() }

// show calls read, whose result a client gets. See partition.Partition.Show.
func (s *Store) show(ctx context.Context, p *partition.Partition, read func() error) error {
	if !s.guardsStarts() {
		return read()
	}
	return p.Show(ctx, read)
}

// raisesRetention reports whether a topic's new config may keep records that its former one let Iggy delete.
func raisesRetention(before, after topicconfig.Config) bool {
	raised := func(before, after int64) bool { return before >= 0 && (after < 0 || after > before) }
	return before.Delete && (!after.Delete || raised(before.RetentionMs, after.RetentionMs) || raised(before.RetentionBytes, after.RetentionBytes))
}
