package partition

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file has the events of writing to a mirror. A mirror keeps the source's offsets, so its log end offset,
// Stored.TargetEnd, is also the position.

// Packed says that the host has put fetched batches into an import, and is about to send it. If they span a gap,
// and compaction may have removed a tombstone there, the keys of both sides must be compared later.
type Packed struct{ SpansGap bool }

func (e Packed) apply(m *Machine, now time.Time) Actions {
	if e.SpansGap {
		return Actions{Entries: m.requestKeyComparisonForGap(now)}
	}
	return Actions{}
}

// TooLarge says that the next batch does not fit into a request to the target. A mirror cannot split a batch, so the
// machine stops.
type TooLarge struct{ BatchBytes, RequestLimit int }

func (e TooLarge) apply(m *Machine, _ time.Time) Actions {
	return m.stop(fmt.Errorf("the batch at offset %d takes %d bytes, but the target's max_frame_size is %d",
		m.Stored.TargetEnd, e.BatchBytes, e.RequestLimit))
}

// Imported is the target's response to an import. After a success, the position moves to the mirror's new end.
//
// The position also moves there after OFFSET_OUT_OF_RANGE, which says that the mirror ends elsewhere than expected. Say
// that a run imports the offsets 10 to 19 and is killed. The next run reads the mirror's end, 10, just before that
// import arrives. The target then refuses the new run's own import at 10, and responds that the mirror ends at 20. The
// new run continues at 20. But it checks the source first, which may have lost the records 10 to 19 since.
type Imported struct{ Err error }

func (e Imported) apply(m *Machine, now time.Time) Actions {
	m.targetFull = errors.Is(e.Err, kerr.KafkaStorageError) // a gateway's error for a full disk
	switch {
	case e.Err == nil:
	case errors.Is(e.Err, kerr.OffsetOutOfRange):
		m.sourceChecked = false
	case cluster.IsTemporary(e.Err):
		return m.tolerate(now, targetFailure(e.Err))
	default:
		cause := cluster.WithPermissionHint(e.Err, "ALTER on the cluster or WRITE on the topic")
		return m.stop(fmt.Errorf("the target refuses the records from offset %d on: %w", m.Stored.TargetEnd, cause))
	}
	m.endOutage()
	return Actions{NextStep: MoveToMirrorEnd}
}

// TargetFull reports whether the target had no disk space for the last import.
func (m *Machine) TargetFull() bool { return m.targetFull }

// skipInMirror handles records that the source has deleted before they were copied. Say that the mirror ends at 10, and
// the source's log now starts at 25. The machine stores that 15 more offsets were deleted, and asks the host for an
// import that moves the mirror's end to 25.
func (m *Machine) skipInMirror(sourceStart int64) Actions {
	alreadyCounted := sourceStart == m.Stored.SkippedBelow // by an earlier call, whose import has failed
	if alreadyCounted {
		return Actions{NextStep: ImportSkip}
	}
	firstUncounted := max(m.Stored.TargetEnd, m.Stored.SkippedBelow)
	skipCount := max(0, sourceStart-firstUncounted)
	m.unjudgedSkipCount += skipCount
	entry := &state.Trimmed{
		Partition:         m.Name(),
		SkippedBelow:      sourceStart,
		DeletedBeforeCopy: m.Stored.DeletedBeforeCopy + skipCount,
	}
	return Actions{Entries: []state.Entry{entry}, NextStep: ImportSkip}
}

// UnjudgedSkipCount returns the number of skipped offsets that a review has yet to judge. They are a loss, unless they
// were deleted on purpose after all groups had read them.
func (m *Machine) UnjudgedSkipCount() int64 { return m.unjudgedSkipCount }

// SkipsJudged says that a review has judged the skipped offsets.
type SkipsJudged struct{}

func (SkipsJudged) apply(m *Machine, _ time.Time) Actions {
	m.unjudgedSkipCount = 0
	return Actions{}
}
