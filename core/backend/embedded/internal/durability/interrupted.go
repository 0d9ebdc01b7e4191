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

// usableLength returns the length that a replay should assume for the file, whose real size is size.
//
// The two differ only if a power failure has interrupted the sync of a large batch, and left zeros in its place
// (wal/marks.go). The file then counts as ending before that batch, just as if the file system had not stored the new
// size. The replay drops the entries behind it, and recovery finds an ordinary interrupted write.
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

// checkpointed reports whether the partition's checkpoint covers a segment up to a position, which shows that those
// bytes were durable. If the checkpoint cannot be read, it returns true, so that no entry is dropped on a guess.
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
