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

// This file has the events of checking and fetching.
//
// A source can lose its tail between any two fetches. Say that the position is 100, the source is restored from a
// backup that ends at 90, and producers fill it up to 120. A plain fetch from 100 would succeed, and the target would
// keep ten records that the source has replaced. But the restart has raised the leader epoch, so the source refuses
// a fetch that carries the old one. The copy is then Unchecked, and the check finds that the old epoch ended at 90.
// A new run knows no old epoch, so its check compares the last copied records.

// SourceListed has the source's present bounds.
type SourceListed struct{ Source cluster.Bounds }

func (e SourceListed) apply(c *Copy, _ time.Time) Actions {
	if e.Source.Epoch != c.source.epoch || e.Source.Stable < c.Stored.Next {
		c.source.checked = false
	}
	return Actions{}
}

// Polled says that the host is about to rely on the last check. It asks for a new one if that no longer holds.
type Polled struct{}

func (Polled) apply(c *Copy, now time.Time) Actions {
	if c.source.epoch < 0 && now.Sub(c.source.fetched) >= maxPause {
		c.source.checked = false // without leader epochs, nothing else shows that the source has restarted
	}
	if c.source.checked || !c.reconciled() {
		return Actions{}
	}
	return Actions{Do: Check}
}

// IsChecked reports whether the last check holds, even if the copy is stopped.
func (c *Copy) IsChecked() bool { return c.source.checked }

// Epoch returns the source's leader epoch at the last check, or -1.
func (c *Copy) Epoch() int32 { return c.source.epoch }

// ReadInEpoch returns the offset that the Epoch is known to have reached. That is not always the position, which
// another run's late import can have moved beyond what this run has read.
func (c *Copy) ReadInEpoch() int64 { return min(c.source.stable, c.Stored.Next) }

// Checked is the outcome of a check against some bounds of the source.
type Checked struct {
	Source cluster.Bounds
	Match  observe.Match
}

func (e Checked) apply(c *Copy, now time.Time) (a Actions) {
	if e.Match.Fault != nil {
		return c.abandon(e.Match.Fault)
	}
	noEpoch := c.source.epoch < 0
	mayHaveRestarted := noEpoch || c.source.epoch != e.Source.Epoch
	if e.Match.Unsure && mayHaveRestarted { // compaction has removed the last copied records, so only the keys can tell
		a.Store = c.suspectKeys(e.Source.Stable)
	}
	if noEpoch {
		c.source.fetched = now
		c.tombstones.interrupt()
	}
	c.source.checked = true
	c.source.epoch, c.source.stable = e.Source.Epoch, e.Source.Stable
	return a
}

// abandon keeps later runs from resuming the copy, and from undoing what a mirror's source may have lost beside records.
func (c *Copy) abandon(err error) Actions {
	c.stop(err)
	entries := []state.Entry{&state.Stop{Partition: c.Name(), Reason: err.Error()}}
	if c.IsMirror() {
		entries = append(entries, state.Note("", state.LostTail, c.Name().String()))
	}
	return Actions{Store: entries}
}

// SourceFailed says that a check could not be made, or that fetched records cannot be read.
type SourceFailed struct{ Err error }

func (e SourceFailed) apply(c *Copy, now time.Time) Actions { return c.tolerate(now, ofSource(e.Err)) }

// Fetched says that a fetch that was sent at a time has succeeded, and has shown a last stable offset.
type Fetched struct {
	Sent   time.Time
	Stable int64
}

func (e Fetched) apply(c *Copy, now time.Time) Actions {
	if now.Sub(c.source.fetched) > maxPause {
		c.tombstones.interrupt()
	}
	c.tombstones.fetched(c.Stored, e.Sent, e.Stable)
	c.source.fetched = now
	c.source.stable = max(c.source.stable, e.Stable)
	return Actions{}
}

// NeedsSample reports whether the host must report the next record as Sampled, before it applies the Limit.
func (c *Copy) NeedsSample() bool {
	return c.hold.content == Undecided && c.tombstones.cleanup.Compacts
}

// Sampled says whether a record is a position of Kafka Connect.
type Sampled struct{ IsPosition bool }

func (e Sampled) apply(c *Copy, _ time.Time) Actions {
	c.hold.decide(e.IsPosition)
	return Actions{}
}

// FoundNothing follows a Fetched that has brought nothing to copy.
type FoundNothing struct {
	// End is the offset up to which it could have read.
	End int64
	// Crowded says that other partitions got records, which may have filled the response.
	Crowded bool
}

func (e FoundNothing) apply(c *Copy, now time.Time) Actions {
	switch {
	case c.Stored.Next >= max(e.End, c.goal.stable), c.State() == HeldBack:
		c.endOutage()
		return Actions{}
	case e.Crowded:
		return Actions{Do: FetchAgain}
	}
	return Stalled{}.apply(c, now)
}

// Stalled says that a fetch has not led beyond the position, although the log goes on.
type Stalled struct{}

func (Stalled) apply(c *Copy, now time.Time) Actions {
	return c.tolerate(now, ofSource(fmt.Errorf("%s at offset %d: %w", c.Name(), c.Stored.Next, cluster.ErrStalled)))
}

// FetchFailed is the error of a fetch.
type FetchFailed struct{ cluster.Failure }

func (e FetchFailed) apply(c *Copy, now time.Time) Actions {
	if !errors.Is(e.Err, cluster.ErrThrottled) {
		c.source.checked = false
	}
	if errors.Is(e.Err, kerr.OffsetOutOfRange) {
		return Actions{Do: ListSource}
	}
	return c.tolerate(now, e.Failure)
}

// OutOfRange has the source's bounds after it has refused the position, or zero if they are unknown. If the same
// leader has only deleted the records there, the copy skips them. Anything else is left to the next check.
type OutOfRange struct{ Source cluster.Bounds }

func (e OutOfRange) apply(c *Copy, now time.Time) Actions {
	start := e.Source.Start
	c.source.checked = start > c.Stored.Next && e.Source.Epoch == c.source.epoch
	if !c.source.checked {
		return c.tolerate(now, ofSource(fmt.Errorf("offset %d is out of range: %w", c.Stored.Next, cluster.ErrAgain)))
	}
	if c.IsMirror() {
		return c.skipInMirror(start)
	}
	entries := c.beforePassing(now, true) // compaction can move the log start offset too
	return Actions{Store: append(entries, &state.Skip{Partition: c.Name(), Next: start, Deleted: true}), Do: FetchAgain}
}
