package partition

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file has the outcomes of a fetch: first those of a success, and then those of a failure.

// Fetched says that a fetch has succeeded. The machine uses it to track the age of its backlog, which is the records
// that it has yet to copy. That age tells whether a tombstone among them can have expired.
type Fetched struct {
	SentAt     time.Time
	LastStable int64
	// DropsOldTombstones is true if the source can remove an old tombstone right after the value that it deletes.
	DropsOldTombstones bool
}

func (e Fetched) apply(m *Machine, now time.Time) Actions {
	if elapsed(m.fetchedAt, now) > maxFetchPause { // the source may have restarted, or changed delete.retention.ms, unnoticed
		m.backlog.forgetAge()
	}
	m.backlog.updateAge(m.Stored, e)
	m.fetchedAt = now
	m.highestLastStable = max(m.highestLastStable, e.LastStable)
	return Actions{}
}

// FoundNothing follows Fetched if the response had no records to copy. That is normal if the machine has caught up, or
// holds back checkpoints.
type FoundNothing struct {
	LastStable int64
	// OthersGotRecords is true if other partitions got records, which may have left no room in the response.
	OthersGotRecords bool
}

func (e FoundNothing) apply(m *Machine, now time.Time) Actions {
	// A response can show a lower last stable offset than a review has seen. The machine has not caught up then,
	// because records up to the review's offset are known to exist.
	readableEndAtReview := m.ReadableAim()
	caughtUp := m.position() >= max(e.LastStable, readableEndAtReview)
	// An empty response is normal if there is nothing to copy. If other partitions have filled the response, the next
	// fetch can follow at once. Otherwise the source has withheld records for no known reason.
	switch {
	case caughtUp, m.State() == HeldBack:
		m.endOutage()
		return Actions{}
	case e.OthersGotRecords:
		return Actions{NextStep: FetchAgain}
	}
	return Stalled{}.apply(m, now)
}

// Stalled says that a fetch has not moved the position, although the source's log goes on. It counts as a temporary
// error.
type Stalled struct{}

func (Stalled) apply(m *Machine, now time.Time) Actions {
	err := fmt.Errorf("%s at offset %d: %w", m.Name(), m.position(), cluster.ErrStalled)
	return m.tolerate(now, sourceFailure(err))
}

// FetchFailed is the error of a fetch. Any error but throttling may come from a restart or a change of leader, so the
// source needs a new check. After OFFSET_OUT_OF_RANGE, the host lists the source's offsets, and sends OutOfRange.
type FetchFailed struct{ Failure cluster.Failure }

func (e FetchFailed) apply(m *Machine, now time.Time) Actions {
	if !errors.Is(e.Failure.Err, cluster.ErrThrottled) {
		m.sourceChecked = false
	}
	if errors.Is(e.Failure.Err, kerr.OffsetOutOfRange) {
		return Actions{NextStep: ListSource}
	}
	return m.tolerate(now, e.Failure)
}

// OutOfRange brings the source's offsets and leader epoch, or zeros if the host could not list them. If the epoch is
// unchanged and the log now starts beyond the position, the source has only deleted old records, and the machine skips
// them. Anything else may be a lost tail, which the next check finds.
type OutOfRange struct{ Source cluster.Bounds }

func (e OutOfRange) apply(m *Machine, now time.Time) Actions {
	logStart := e.Source.Start
	onlyDeletedOldRecords := logStart > m.position() && e.Source.LeaderEpoch == m.checkedEpoch
	if !onlyDeletedOldRecords {
		m.sourceChecked = false
		temporaryErr := fmt.Errorf("offset %d is out of range: %w", m.position(), cluster.ErrAgain)
		return m.tolerate(now, sourceFailure(temporaryErr))
	}
	m.sourceChecked = true // the failed fetch is explained, so the last check holds after all
	if m.IsMirror() {
		return m.skipInMirror(logStart)
	}
	// Compaction can move the log start offset too, so the skipped offsets count as a gap.
	entries := m.requestKeyComparisonForGap(now)
	entries = append(entries, &state.Skip{Partition: m.Name(), NextPosition: logStart, Deleted: true})
	return Actions{Entries: entries, NextStep: FetchAgain}
}
