package verify

import (
	"cmp"
	"context"

	"github.com/zeebo/xxh3"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// This file compares a mirror with its source. Both have the same offsets, so it walks the two logs side by side. A
// record that only one side has is a difference, unless retention or compaction explains that.

// maxMissingKeys bounds the memory with which a compacted mirror is checked for lost keys.
const maxMissingKeys = 1 << 20

// runMirror compares a partition that has the same offsets on both sides.
func (c *comparison) runMirror(ctx context.Context) error {
	defer c.source.open(ctx, cluster.Committed)()
	defer c.target.open(ctx, cluster.Uncommitted)()
	// missing has the offsets of the records that compaction may have removed from the target, by the hash of their
	// key. That explanation holds only if the source has a later record with the same key, which removes the entry.
	missing := map[xxh3.Uint128]int64{}
	for (c.source.Record != nil || c.target.Record != nil) && c.source.err == nil && c.target.err == nil {
		c.compared.Add(1)
		if c.source.Record == nil || c.target.before(c.source.Offset) {
			c.onlyOnTarget(ctx)
			c.target.advance()
			continue
		}
		offset := c.source.Offset
		if len(missing) > 0 {
			delete(missing, xxh3.Hash128(c.source.Key))
		}
		switch {
		case offset >= c.state.TargetEnd && c.finished:
			c.note("offset %d was not copied before the promotion", offset)
		case offset >= c.state.TargetEnd:
			c.note("offset %d has not been copied yet", offset)
		case c.target.at(offset):
			if what := difference(c.source.Record, c.target.Record); what != "" {
				c.note("the records at offset %d differ in their %s", offset, what)
			} else {
				c.Equal++
			}
			c.target.advance()
		case !c.explainsAbsenceOnMirror(ctx, offset):
			c.note("offset %d is missing on the target", offset)
		default:
			c.SourceOnly++
			// Within the log of an unpromoted mirror, only a later record of the source can have replaced a value.
			needsLaterRecord := !c.finished && offset >= c.target.start && c.source.Value != nil
			if needsLaterRecord && len(missing) < maxMissingKeys {
				missing[xxh3.Hash128(c.source.Key)] = offset
			}
		}
		c.source.advance()
	}
	if err := cmp.Or(c.source.err, c.target.err); err != nil {
		return err
	}
	for _, offset := range missing {
		c.SourceOnly--
		c.note("offset %d is missing on the target, and no later record replaces it", offset)
	}
	if c.Different == 0 && (c.state.TargetEnd != c.source.end || c.target.end < c.state.TargetEnd) {
		c.note("the copy ends at offset %d, and the source's log at %d", min(c.state.TargetEnd, c.target.end), c.source.end)
	}
	return nil
}

// explainsAbsenceOnMirror reports whether compaction or retention explains why the mirror lacks the source's record at
// an offset. Until its promotion a mirror has no retention of its own, and may delete only what the source has deleted.
func (c *comparison) explainsAbsenceOnMirror(ctx context.Context, offset int64) bool {
	if !c.target.removed(ctx, offset) {
		return false
	}
	deletedBeforePromotion := !c.finished && offset < c.target.start
	return !deletedBeforePromotion || c.source.deleted(ctx, offset)
}

// onlyOnTarget counts the target's record, at whose offset the source has none.
func (c *comparison) onlyOnTarget(ctx context.Context) {
	switch offset := c.target.Offset; {
	case offset >= c.state.TargetEnd:
		c.Newer++
	case offset < c.source.end && c.source.removed(ctx, offset):
		c.Removed++
	default:
		c.note("the target has a record at offset %d, where the source has no committed record", offset)
	}
}
