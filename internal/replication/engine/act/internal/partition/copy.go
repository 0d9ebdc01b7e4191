package partition

import (
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file declares the state machine: its states, its actions, and what it knows. The events are in the other files,
// grouped by subject.

// State says what a copy can do next.
type State string

// The states.
const (
	Unreconciled State = "unreconciled" // the target's tail must be read
	Unchecked    State = "unchecked"    // the source's tail must be checked
	Copying      State = "copying"      // the host may fetch records
	HeldBack     State = "held back"    // the source has more records, but none is released yet
	Stopped      State = "stopped"      // an error has ended the copy for this run
	Abandoned    State = "abandoned"    // the source has lost records that were copied
)

// Event is something that the host reports to a copy, such as the outcome of a request. Its apply method updates the
// copy, and decides what the host must do next.
type Event interface {
	apply(c *Copy, now time.Time) Actions
}

// Actions are what the host must do after an event.
type Actions struct {
	// Store has entries that the host must append to the state topic before it does anything else for the copy.
	Store []state.Entry
	// Do is the host's next step.
	Do Action
	// Report, unless nil, is a temporary error that has lasted long enough for the user to see it.
	Report error
	// Copied is the number of translated records that the event has shown to be on the target.
	Copied int64
}

// Action is the host's next step for a copy. The zero value is none.
type Action string

// The actions. The comment beside each names the events with which the host reports its outcome.
const (
	Check      Action = "check the source"         // Checked, or SourceFailed
	ListSource Action = "list the source's bounds" // OutOfRange
	FetchAgain Action = "fetch without a pause"    // Fetched, or FetchFailed
	ReadTail   Action = "read the target's tail"   // TailRead or TailUnreadable; after Produced, Resolved
	ImportSkip Action = "import the skip"          // Imported; the import moves a mirror's end past deleted offsets
	Advance    Action = "move to the mirror's end" // none; the host sets the position to the mirror's log end offset
)

// Config is what never changes in a copy.
type Config struct {
	Source, Target cluster.Ref // the partition on each side, with its topic ID
	// Mirror is the target topic's config mirror.source, which every import must name. It is empty if offsets are
	// translated.
	Mirror string
	// Stored is the partition's stored state. It changes when the host appends entries to the state topic.
	Stored *state.Partition
	// Timeout is how long temporary errors are tolerated. Zero is no limit.
	Timeout time.Duration
}

// Copy is the copy of one partition. Only Step changes it, and one goroutine at a time may use it.
type Copy struct {
	Config

	source     sourceView
	target     targetView
	goal       goal           // how far to copy: goal.end is the aim, and goal.stable is the goal
	tombstones tombstoneWatch // whether a gap may have held a tombstone
	hold       positionHold   // how far an application's positions are released
	// outage times the temporary errors since the last progress.
	outage cluster.Outage
	// stopped is the error that has ended the copy, or nil.
	stopped error
}

// sourceView is what a copy knows of the source's log.
type sourceView struct {
	// checked is true while the last check holds: the leader epoch has not changed, and no fetch has failed since.
	checked bool
	// epoch is the source's leader epoch at the last check. It is -1 before the first check, and for a source without
	// leader epochs.
	epoch int32
	// stable is the highest last stable offset that the source has shown since the last check.
	stable int64
	// fetched is the time of the last successful fetch. For a source without leader epochs, a check sets it too.
	fetched time.Time
	// skipped counts the offsets that the source has deleted before the mirror had them. A review decides whether they
	// are a loss, and then resets the count with the event SkipsJudged.
	skipped int64
}

// targetView is what a copy knows of the target's log.
type targetView struct {
	// reconciledAt is the target's log end offset when the host last read its tail, or -1 if the tail must be read.
	reconciledAt int64
	// resending is true if a translated batch has failed, and will be sent again.
	resending bool
	// full is true if the target had no disk space for the last import.
	full bool
}

// New returns the state machine of a partition. source has the source's present bounds, whose log end offset becomes
// the aim. content says whether the partition holds an application's positions.
func New(now time.Time, config Config, source cluster.Bounds, content Content) *Copy {
	c := &Copy{
		Config: config,
		source: sourceView{epoch: -1},
		target: targetView{reconciledAt: -1},
		goal:   goal{end: source.End},
		hold:   positionHold{content: content},
	}
	if c.Stored.Records == 0 && c.Stored.Next <= source.Start {
		// Nothing has been copied, so the source cannot have lost any of it.
		c.source = sourceView{checked: true, epoch: source.Epoch, fetched: now}
	}
	return c
}

// Step applies an event.
func (c *Copy) Step(now time.Time, e Event) Actions { return e.apply(c, now) }

// State returns the copy's state. It is computed from several fields, because being stopped is independent of the rest.
// The host can thus check a stopped copy, and the result still counts when the copy resumes.
func (c *Copy) State() State {
	switch {
	case c.Stored.Stopped != "": // the reason, which is stored only for a lost tail
		return Abandoned
	case c.stopped != nil:
		return Stopped
	case c.source.checked && c.hold.blocks(c.Stored.Next, c.source.stable): // all unread records are positions that must wait
		return HeldBack
	case c.source.checked:
		return Copying
	case c.reconciled():
		return Unchecked
	}
	return Unreconciled
}

// reconciled reports whether the copy knows what the target's log ends with. A mirror always does.
func (c *Copy) reconciled() bool { return c.IsMirror() || c.target.reconciledAt >= 0 }

// Name returns the partition's name, which is the same on both sides.
func (c *Copy) Name() cluster.Partition { return c.Source.Partition }

// IsMirror reports whether the records keep their offsets.
func (c *Copy) IsMirror() bool { return c.Mirror != "" }

// Err returns why the copy is Stopped or Abandoned, or nil.
func (c *Copy) Err() error { return c.stopped }

// Active reports whether the copy is Copying or HeldBack.
func (c *Copy) Active() bool { return c.stopped == nil && c.source.checked }

// Done reports whether the copy has stopped or reached its goal, so that a run that does not follow has nothing to
// fetch.
func (c *Copy) Done() bool {
	return c.stopped != nil || (c.source.checked && c.Stored.Next >= c.goal.stable)
}

// StillHolds reports whether the result of a background comparison still applies. end is the value that Stored.End had
// when the comparison began, and current is the present state of all partitions. The result no longer applies if the
// target has lost its tail, or if the topic has been deleted and copied again. In the second case, current has a new
// object for the partition.
func (c *Copy) StillHolds(current *state.State, end int64) bool {
	return current.Partition(c.Name()) == c.Stored && c.Stored.End >= end
}

// Fault returns the copy's health for the review that started at the time began. The result is a fact, which is either
// present, absent or unknown. The fault is present, with its error, if the copy has stopped. It is unknown during a
// lasting outage, and while the source is unchecked. Otherwise it is absent, and the copy is healthy.
func (c *Copy) Fault(now, began time.Time) observe.Fact[error] {
	failure := c.outage.Lasting(now) // nil unless the outage has lasted for some seconds
	switch {
	case c.stopped != nil:
		return observe.FaultOf(c.stopped, began)
	case failure != nil: // unknown, with a reason
		return observe.Fact[error]{Certainty: observe.Certainty{Since: c.outage.Since(), Reason: failure}}
	case !c.source.checked: // the zero fact is unknown
		return observe.Fact[error]{}
	}
	return observe.FaultOf(nil, began)
}

// stop ends the copy for this run, unless it is resumed.
func (c *Copy) stop(err error) Actions {
	c.stopped = err
	return Actions{}
}

// endOutage forgets the temporary errors so far, because the copy has made progress.
func (c *Copy) endOutage() { c.outage = cluster.Outage{} }

// tolerate handles a failed request. If the error is temporary and the outage has not lasted for the timeout, the copy
// goes on, and the host tries again. Otherwise the copy stops.
func (c *Copy) tolerate(now time.Time, f cluster.Failure) Actions {
	report, err := c.outage.Add(now, f, c.Timeout) // every few seconds, report is an error to show the user
	if err != nil {
		return c.stop(err)
	}
	return Actions{Report: report}
}

// ofSource and ofTarget label an error with the side on which it has happened, for tolerate.
func ofSource(err error) cluster.Failure { return cluster.Failure{Side: "source", Err: err} }
func ofTarget(err error) cluster.Failure { return cluster.Failure{Side: "target", Err: err} }
