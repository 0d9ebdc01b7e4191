package durability

import (
	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/wal"
)

// replayTarget is the file of a segment that has entries in the shared log.
type replayTarget struct {
	fs   *volume.FS
	path string
	meta *kv.DB
}

// usableLength returns the length of the file for a replay, which is its size unless a power failure has
// interrupted the sync of a large batch. The file then counts as ending before that batch, as it does if the
// file system has not stored its size. The entries behind it are dropped, and recovery finds an interrupted write.
func (t replayTarget) usableLength(b *wal.Backlog, size int64) (int64, error) {
	gaps, err := b.UnsyncedGaps()
	if err != nil || len(gaps) == 0 {
		return size, err
	}
	file, err := t.fs.Open(t.path)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	for _, gap := range gaps {
		if gap.To > size || t.checkpointed(b.Segment, gap.To) {
			continue
		}
		lost, err := segment.HasLostPages(file, gap.From, gap.To)
		if lost || err != nil {
			return gap.From, err
		}
	}
	return size, nil
}

// checkpointed reports whether a checkpoint shows that a segment was durable up to a position, or may show that.
func (t replayTarget) checkpointed(s wal.Segment, position int64) bool {
	value, err := t.meta.Get(schema.Partition{Partition: partitionOf(s)}.Key(schema.KeyState))
	if err != nil || value == nil {
		return err != nil
	}
	c, err := schema.DecodeCheckpoint(value)
	if c.Active == s.Base {
		return c.Size >= position
	}
	return err != nil || c.Next > s.Base
}
