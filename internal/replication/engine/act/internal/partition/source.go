package partition

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file has the events of reading from the source. Before each fetch, the host sends Polled, and checks the
// source's tail if the copy asks for that. It then fetches, and reports Fetched or FetchFailed.
//
// A source can lose its tail between any two fetches. Say that the position is 100, the source is restored from a
// backup that ends at 90, and producers fill it up to 120. A plain fetch from 100 would succeed, and the target would
// keep ten records that the source has replaced. But the restart has raised the leader epoch, so the source refuses
// a fetch that carries the old one. The copy is then Unchecked, and the check finds that the old epoch ended at 90.
// A new run knows no old epoch, so its check compares the last copied records.

// SourceListed brings the source's present bounds. If the leader epoch has changed, or the last stable offset is below
// the position, the source may have lost its tail, so the copy needs a new check.
type SourceListed struct{ Source cluster.Bounds }

func (e SourceListed) apply(c *Machine, _ time.Time) Actions {
	if e.Source.LeaderEpoch != c.source.epoch || e.Source.LastStable < c.Stored.SourcePosition {
		c.source.checked = false
	}
	return Actions{}
}

// Polled is how the host asks whether a check is needed, before it fetches or otherwise relies on the last one. The
// copy responds with the action Check if so.
type Polled struct{}

func (Polled) apply(c *Machine, now time.Time) Actions {
	if c.source.epoch < 0 && now.Sub(c.source.fetchedAt) >= maxPause {
		// A source without leader epochs can restart unnoticed. So check again if no fetch has succeeded for some
		// seconds (maxPause).
		c.source.checked = false
	}
	if c.source.checked || !c.reconciled() { // a check needs the last copied records, so the host must reconcile first
		return Actions{}
	}
	return Actions{NextStep: CheckSource}
}

// IsChecked reports whether the last check holds, even if the copy is stopped.
func (c *Machine) IsChecked() bool { return c.source.checked }

// CheckedEpoch returns the source's leader epoch at the last check, or -1.
func (c *Machine) CheckedEpoch() int32 { return c.source.epoch }

// OffsetReachedInEpoch returns an offset that the source's log is known to have reached in the leader epoch of the last
// check. If the source later says that this epoch ended earlier, it has lost records.
//
// The offset is usually the position. But a late import of another run can move the position beyond what this run has
// seen. So it is capped at the highest last stable offset that the source has shown since the check.
func (c *Machine) OffsetReachedInEpoch() int64 {
	return min(c.source.lastStable, c.Stored.SourcePosition)
}

// Checked is the outcome of a check. Source has the bounds that the host has checked against. The Result is
// inconclusive if compaction has removed the last copied records, so that the host could not compare them.
type Checked struct {
	Source cluster.Bounds
	Result observe.TailCheck
}

func (e Checked) apply(c *Machine, now time.Time) (a Actions) {
	if e.Result.StopCause != nil {
		return c.abandon(e.Result.StopCause)
	}
	// c.source.epoch is still that of the previous check. There is none if this is the run's first check, or if the
	// source has no leader epochs. In both cases the copy cannot rule out a restart.
	noEpoch := c.source.epoch < 0
	mayHaveRestarted := noEpoch || c.source.epoch != e.Source.LeaderEpoch
	// If the source has lost its tail in a restart, an inconclusive check cannot tell. A comparison of all keys still
	// can, so store that the keys are unknown, which calls for one.
	if e.Result.Inconclusive && mayHaveRestarted {
		a.Entries = c.suspectKeys(e.Source.LastStable) // the comparison waits until the copy has reached that offset
	}
	if noEpoch {
		c.source.fetchedAt = now // so that Polled does not ask for another check at once
		// The copy tracks the age of its backlog, to know whether a tombstone in it can have expired. The source may
		// have restarted unnoticed, so that age is now unknown.
		c.tombstones.forgetBacklogAge()
	}
	c.source.checked = true
	c.source.epoch, c.source.lastStable = e.Source.LeaderEpoch, e.Source.LastStable
	return a
}

// abandon ends the copy for good, because the source has lost its tail. The Stop entry keeps later runs from resuming
// it. For a mirror, abandon also stores the note of a lost tail. The source may have been restored from a backup, and
// the note keeps runs from copying its old ACLs, users and committed offsets.
func (c *Machine) abandon(err error) Actions {
	c.stop(err)
	entries := []state.Entry{&state.Stop{Partition: c.Name(), Reason: err.Error()}}
	if c.IsMirror() {
		entries = append(entries, state.NoteEntry("", state.LostTailNote, c.Name().String()))
	}
	return Actions{Entries: entries}
}

// SourceFailed says that a check could not be made, or that fetched records cannot be read.
type SourceFailed struct{ Err error }

func (e SourceFailed) apply(c *Machine, now time.Time) Actions {
	return c.tolerate(now, ofSource(e.Err))
}

// Fetched says that a fetch has succeeded. The copy uses it to track how old its backlog is, and so whether a tombstone
// in it can have expired.
type Fetched struct {
	SentAt     time.Time
	LastStable int64
}

func (e Fetched) apply(c *Machine, now time.Time) Actions {
	if now.Sub(c.source.fetchedAt) > maxPause {
		c.tombstones.forgetBacklogAge() // after a long pause, the age of the backlog is unknown
	}
	c.tombstones.fetched(c.Stored, e.SentAt, e.LastStable)
	c.source.fetchedAt = now
	c.source.lastStable = max(c.source.lastStable, e.LastStable)
	return Actions{}
}

// NeedsSample reports whether the copy has yet to learn if its partition holds the checkpoints of Kafka Connect. The
// host must then look at the next record, and send Sampled before it copies any. Kafka Connect's offset topic is always
// compacted, so other topics need no sample.
func (c *Machine) NeedsSample() bool {
	return c.hold.content == Undecided && c.tombstones.cleanup.Compacts
}

// Sampled says whether the record that the host has looked at is a checkpoint of Kafka Connect. That decides whether
// the whole partition is held back.
type Sampled struct{ IsCheckpoint bool }

func (e Sampled) apply(c *Machine, _ time.Time) Actions {
	c.hold.decide(e.IsCheckpoint)
	return Actions{}
}

// FoundNothing follows Fetched if the response had no records to copy. That is normal if the copy has caught up or is
// held back. If other partitions have filled the response, the host must fetch again at once. Otherwise the copy has
// stalled.
type FoundNothing struct {
	LastStable int64
	// Crowded says that other partitions got records, which may have filled the response.
	Crowded bool
}

func (e FoundNothing) apply(c *Machine, now time.Time) Actions {
	// If LastStable is below the readable aim, the response lacks records that a review has already seen, so reaching
	// it is not enough.
	caughtUp := c.Stored.SourcePosition >= max(e.LastStable, c.ReadableAim())
	switch {
	case caughtUp, c.State() == HeldBack:
		c.endOutage()
		return Actions{}
	case e.Crowded:
		return Actions{NextStep: FetchAgain}
	}
	return Stalled{}.apply(c, now)
}

// Stalled says that a fetch has not moved the position, although the source's log goes on. It counts as a temporary
// error.
type Stalled struct{}

func (Stalled) apply(c *Machine, now time.Time) Actions {
	return c.tolerate(now, ofSource(fmt.Errorf("%s at offset %d: %w", c.Name(), c.Stored.SourcePosition, cluster.ErrStalled)))
}

// FetchFailed is the error of a fetch. Any error but throttling may come from a restart or a change of leader, so the
// copy needs a new check. After OFFSET_OUT_OF_RANGE, it asks for the source's bounds to learn the cause.
type FetchFailed struct{ cluster.Failure }

func (e FetchFailed) apply(c *Machine, now time.Time) Actions {
	if !errors.Is(e.Err, cluster.ErrThrottled) {
		c.source.checked = false
	}
	if errors.Is(e.Err, kerr.OffsetOutOfRange) {
		return Actions{NextStep: ListSource}
	}
	return c.tolerate(now, e.Failure)
}

// OutOfRange brings the source's bounds after a fetch got OFFSET_OUT_OF_RANGE. They are zero if the host could not read
// them. If the leader epoch is unchanged and the log now starts beyond the position, the source has only deleted old
// records, and the copy skips them. Anything else may be a lost tail, which the next check finds.
type OutOfRange struct{ Source cluster.Bounds }

func (e OutOfRange) apply(c *Machine, now time.Time) Actions {
	start := e.Source.Start
	onlyDeleted := start > c.Stored.SourcePosition && e.Source.LeaderEpoch == c.source.epoch
	// FetchFailed has just cleared checked. If old records were merely deleted, the last check holds after all.
	c.source.checked = onlyDeleted
	if !onlyDeleted {
		// ErrAgain makes the error temporary.
		return c.tolerate(now, ofSource(fmt.Errorf("offset %d is out of range: %w", c.Stored.SourcePosition, cluster.ErrAgain)))
	}
	if c.IsMirror() {
		return c.skipInMirror(start)
	}
	// The skipped offsets may have held a tombstone, because compaction can move the log start offset too. So they
	// count as a gap (true), for which entriesBeforeMoving may return an entry that marks the keys as unknown. The Skip
	// entry then moves the position, and counts the offsets as deleted.
	entries := c.entriesBeforeMoving(now, true)
	return Actions{Entries: append(entries, &state.Skip{Partition: c.Name(), NextPosition: start, Deleted: true}), NextStep: FetchAgain}
}
