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
	apply(c *Machine, now time.Time) Actions
}

// Actions are what the host must do after an event.
type Actions struct {
	// Entries has entries that the host must append to the state topic before it does anything else for the copy.
	Entries []state.Entry
	// NextStep is the host's next step.
	NextStep Action
	// Report, unless nil, is a temporary error that has lasted long enough for the user to see it.
	LastingErr error
	// CopiedCount is the number of translated records that the event has shown to be on the target.
	CopiedCount int64
}

// Action is the host's next step for a copy. The zero value is none.
type Action string

// The actions. The comment beside each names the events with which the host reports its outcome.
const (
	CheckSource     Action = "check the source"         // Checked, or SourceFailed
	ListSource      Action = "list the source's bounds" // OutOfRange
	FetchAgain      Action = "fetch without a pause"    // Fetched, or FetchFailed
	ReadTargetTail  Action = "read the target's tail"   // TailRead or TailUnreadable; after Produced, Resolved
	ImportSkip      Action = "import the skip"          // Imported; the import moves a mirror's end past deleted offsets
	MoveToMirrorEnd Action = "move to the mirror's end" // none; the host sets the position to the mirror's log end offset
)

// Config is what never changes in a copy.
type Config struct {
	Source, Target cluster.Ref // the partition on each side, with its topic ID
	// MirrorSource is the target topic's config mirror.source, which every import must name. It is empty if offsets are
	// translated.
	MirrorSource string
	// Stored is the partition's stored state. It changes when the host appends entries to the state topic.
	Stored *state.Partition
	// Timeout is how long temporary errors are tolerated. Zero is no limit.
	Timeout time.Duration
}

// Machine is the state machine that copies one partition. Only Step changes it, and one goroutine at a time may use it.
type Machine struct {
	Config

	source     sourceView
	target     targetView
	aim        aim            // how far to copy
	tombstones tombstoneWatch // whether a gap may have held a tombstone
	hold       checkpointHold // how far an application's checkpoints are released
	// outage times the temporary errors since the last progress.
	outage cluster.Outage
	// stopErr is the error that has ended the copy, or nil.
	stopErr error
}

// sourceView is what a copy knows of the source's log.
type sourceView struct {
	// checked is true while the last check holds: the leader epoch has not changed, and no fetch has failed since.
	checked bool
	// epoch is the source's leader epoch at the last check. It is -1 before the first check, and for a source without
	// leader epochs.
	epoch int32
	// lastStable is the highest last stable offset that the source has shown since the last check.
	lastStable int64
	// fetchedAt is the time of the last successful fetch. For a source without leader epochs, a check sets it too.
	fetchedAt time.Time
	// unjudgedSkipCount counts the offsets that the source has deleted before the mirror had them. A review decides
	// whether they are a loss, and then resets the count with the event SkipsJudged.
	unjudgedSkipCount int64
}

// targetView is what a copy knows of the target's log.
type targetView struct {
	// reconciledEnd is the target's log end offset when the host last read its tail, or -1 if the tail must be read.
	reconciledEnd int64
	// resending is true if a translated batch has failed, and will be sent again.
	resending bool
	// full is true if the target had no disk space for the last import.
	full bool
}

// New returns the state machine of a partition. source has the source's present bounds, whose log end offset becomes
// the aim. content says whether the partition holds an application's checkpoints.
func New(now time.Time, config Config, source cluster.Bounds, content Content) *Machine {
	c := &Machine{
		Config: config,
		source: sourceView{epoch: -1},
		target: targetView{reconciledEnd: -1},
		aim:    aim{end: source.End},
		hold:   checkpointHold{content: content},
	}
	if c.Stored.RecordCount == 0 && c.Stored.SourcePosition <= source.Start {
		// Nothing has been copied, so the source cannot have lost any of it.
		c.source = sourceView{checked: true, epoch: source.LeaderEpoch, fetchedAt: now}
	}
	return c
}

// Step applies an event.
func (c *Machine) Step(now time.Time, e Event) Actions { return e.apply(c, now) }

// State returns the copy's state. It is computed from several fields, because being stopped is independent of the rest.
// The host can thus check a stopped copy, and the result still counts when the copy resumes.
func (c *Machine) State() State {
	switch {
	case c.Stored.StopReason != "": // only a lost tail stores one
		return Abandoned
	case c.stopErr != nil:
		return Stopped
	case c.source.checked && c.hold.blocks(c.Stored.SourcePosition, c.source.lastStable): // all unread records are checkpoints that must wait
		return HeldBack
	case c.source.checked:
		return Copying
	case c.reconciled():
		return Unchecked
	}
	return Unreconciled
}

// reconciled reports whether the copy knows what the target's log ends with. A mirror always does.
func (c *Machine) reconciled() bool { return c.IsMirror() || c.target.reconciledEnd >= 0 }

// Name returns the partition's name, which is the same on both sides.
func (c *Machine) Name() cluster.Partition { return c.Source.Partition }

// IsMirror reports whether the records keep their offsets.
func (c *Machine) IsMirror() bool { return c.MirrorSource != "" }

// StopErr returns why the copy is Stopped or Abandoned, or nil.
func (c *Machine) StopErr() error { return c.stopErr }

// CheckedAndRunning reports whether the copy is Copying or HeldBack.
func (c *Machine) CheckedAndRunning() bool { return c.stopErr == nil && c.source.checked }

// StoppedOrCaughtUp reports whether the copy has stopped or reached its ReadableAim, so that a run that does not follow
// has nothing to fetch.
func (c *Machine) StoppedOrCaughtUp() bool {
	return c.stopErr != nil || (c.source.checked && c.Stored.SourcePosition >= c.aim.readableEnd)
}

// TargetStillHas reports whether the result of a background comparison still applies. end is the value that
// Stored.TargetEnd had when the comparison began, and current is the present state of all partitions. The result no
// longer applies if the target has lost its tail, or if the topic has been deleted and copied again. In the second
// case, current has a new object for the partition.
func (c *Machine) TargetStillHas(current *state.State, end int64) bool {
	return current.Partition(c.Name()) == c.Stored && c.Stored.TargetEnd >= end
}

// StopCause returns the copy's health for the review that started at the time began. The cause is present if the copy
// has stopped. It is unknown during a lasting outage, and while the source is unchecked. Otherwise it is absent, and
// the copy is healthy.
func (c *Machine) StopCause(now, began time.Time) observe.Fact[error] {
	failure := c.outage.LastingError(now)
	switch {
	case c.stopErr != nil:
		return observe.StopCauseFact(c.stopErr, began)
	case failure != nil:
		return observe.Fact[error]{Certainty: observe.Certainty{Since: c.outage.Since(), Err: failure}}
	case !c.source.checked: // the zero fact is unknown
		return observe.Fact[error]{}
	}
	return observe.StopCauseFact(nil, began)
}

// stop ends the copy for this run, unless it is resumed.
func (c *Machine) stop(err error) Actions {
	c.stopErr = err
	return Actions{}
}

// endOutage forgets the temporary errors so far, because the copy has made progress.
func (c *Machine) endOutage() { c.outage = cluster.Outage{} }

// tolerate handles a failed request. If the error is temporary and the outage has not lasted for the timeout, the copy
// goes on, and the host tries again. Otherwise the copy stops.
func (c *Machine) tolerate(now time.Time, f cluster.Failure) Actions {
	report, err := c.outage.Add(now, f, c.Timeout) // every few seconds, report is an error to show the user
	if err != nil {
		return c.stop(err)
	}
	return Actions{LastingErr: report}
}

// ofSource and ofTarget label an error with the side on which it has happened, for tolerate.
func ofSource(err error) cluster.Failure { return cluster.Failure{Side: "source", Err: err} }
func ofTarget(err error) cluster.Failure { return cluster.Failure{Side: "target", Err: err} }
