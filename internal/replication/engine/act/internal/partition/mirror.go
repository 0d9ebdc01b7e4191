package partition

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file has the events of writing to a mirror. A mirror keeps the source's offsets, so its log end offset is also
// the position.
//
// An import can arrive twice, or late. Say that a run imports the offsets 10 to 19 and is killed. The next run reads
// the mirror's log end offset, 10, just before that import arrives. The target then refuses the new run's own import at
// 10, and responds that the mirror ends at 20. The new run continues at 20. But it checks the source first, because it
// has not read the records 10 to 19 itself, and the source may have lost them since.

// Packed says that the host has put fetched batches into an import, and is about to send it. SpansGap is true if
// compaction has removed records within the offsets that the import covers. A tombstone may have been among them, so
// the copy may first have to store that its keys need a comparison (tombstones.go).
type Packed struct{ SpansGap bool }

func (e Packed) apply(c *Machine, now time.Time) Actions {
	return Actions{Entries: c.entriesBeforeMoving(now, e.SpansGap)}
}

// TooLarge says that the next batch has Bytes bytes, and does not fit into the target's Limit for a request. A mirror
// cannot split a batch, so the copy stops.
type TooLarge struct{ Bytes, Limit int }

func (e TooLarge) apply(c *Machine, _ time.Time) Actions {
	return c.stop(fmt.Errorf("the batch at offset %d takes %d bytes, but the target's max_frame_size is %d", c.Stored.TargetEnd, e.Bytes, e.Limit))
}

// Imported is the target's response to an import. After a success, the copy tells the host to move the position to the
// mirror's new log end offset. It does the same after OFFSET_OUT_OF_RANGE, which says that the mirror ends elsewhere
// than expected, as in the example above.
type Imported struct{ Err error }

func (e Imported) apply(c *Machine, now time.Time) Actions {
	c.target.full = errors.Is(e.Err, kerr.KafkaStorageError) // a gateway's error for a full disk
	switch {
	case e.Err == nil:
	case errors.Is(e.Err, kerr.OffsetOutOfRange):
		c.source.checked = false // this run has not read the mirror's last records, so it must check them
	case cluster.IsTemporary(e.Err):
		return c.tolerate(now, ofTarget(e.Err))
	default:
		cause := cluster.WithPermissionHint(e.Err, "ALTER on the cluster or WRITE on the topic")
		return c.stop(fmt.Errorf("the target refuses the records from offset %d on: %w", c.Stored.TargetEnd, cause))
	}
	c.endOutage()
	return Actions{NextStep: MoveToMirrorEnd}
}

// TargetFull reports whether the target had no space for the last import.
func (c *Machine) TargetFull() bool { return c.target.full }

// skipInMirror handles records that the source has deleted before they were copied. Say that the mirror ends at 10, and
// start, the source's log start offset, is 25. The copy stores that 15 more offsets were deleted, and tells the host to
// send an import that moves the mirror's end to 25.
func (c *Machine) skipInMirror(start int64) Actions {
	p := c.Stored
	if start == p.SkippedBelow { // an earlier call has counted these offsets, but its import has failed
		return Actions{NextStep: ImportSkip}
	}
	// Count only the offsets that are neither in the mirror nor counted already.
	skipped := max(0, start-max(p.TargetEnd, p.SkippedBelow))
	c.source.unjudgedSkipCount += skipped
	return Actions{Entries: []state.Entry{&state.Trimmed{Partition: c.Name(), SkippedBelow: start, DeletedBeforeCopy: p.DeletedBeforeCopy + skipped}}, NextStep: ImportSkip}
}

// UnjudgedSkipCount returns how many offsets the source has deleted before they were copied, since the last SkipsJudged.
func (c *Machine) UnjudgedSkipCount() int64 { return c.source.unjudgedSkipCount }

// SkipsJudged says that a review has decided whether the offsets that UnjudgedSkipCount counts are a loss, or were
// deleted on purpose after all groups had read them. The count starts again from zero.
type SkipsJudged struct{}

func (SkipsJudged) apply(c *Machine, _ time.Time) Actions {
	c.source.unjudgedSkipCount = 0
	return Actions{}
}
