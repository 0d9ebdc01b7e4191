package partition

import (
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// Config is what never changes in a machine.
type Config struct {
	Source, Target cluster.Ref // the partition on each side, with its topic ID
	// MirrorSource is the config mirror.source of a mirror's topic. It is empty for a translated copy.
	MirrorSource string
	// Stored points to the partition's progress, which changes when the host appends entries to the state topic.
	Stored *state.Partition
	// Timeout is how long an outage may last. Zero is no limit.
	Timeout time.Duration
}

// Machine is the state machine that copies one partition. Only Step changes it, and one goroutine at a time may use it.
//
// Its [State] is not a field, but follows from four conditions that change independently. The first that applies decides:
//
//	condition        set by                                    state
//	lost tail        a check, for good (check.go)              Abandoned
//	stopErr          a permanent error or a long outage        Stopped
//	sourceChecked    a check (check.go), until a doubt arises  Copying, or HeldBack (checkpoints.go)
//	reconciled       the target's tail (reconcile.go)          Unchecked
//	none of these                                              Unreconciled
type Machine struct {
	Config

	outage  cluster.Outage // the temporary errors since the last progress
	stopErr error          // why the machine has stopped, or nil

	// The source.
	sourceChecked     bool           // the last check still holds: no fetch has failed, and the epoch is the same
	checkedEpoch      int32          // the leader epoch at the last check, or noEpoch
	highestLastStable int64          // the highest last stable offset that the source has shown since the last check
	fetchedAt         time.Time      // when the last successful fetch was, or the last check if the source has no epochs
	aim               aim            // the offset at which the machine has caught up
	checkpoints       checkpointHold // how far an application's checkpoints are released

	// The search for tombstones that compaction has removed before they were copied.
	cleanup        Cleanup       // the topic's cleanup policy on the source
	compactedBelow int64         // no gap can lie at or beyond this offset
	backlog        backlogAge    // how old the records are that remain to be copied
	keys           keyComparison // whether the keys of both sides are being compared

	// The target, if it is a mirror.
	targetFull        bool  // the last import has failed with the gateway's error for a full disk
	unjudgedSkipCount int64 // how many offsets the source has deleted before they were copied; a review resets it

	// The target, if it is translated. To reconcile it is to read the end of its log, where a pending batch may be.
	reconciledEnd int64 // the log end offset when the target was last reconciled, or notReconciled
	resending     bool  // a batch has failed, and will be sent again
}

const (
	noEpoch       = -1 // there has been no check yet, or the source has no leader epochs
	notReconciled = -1 // the host must first reconcile the target
)

// New returns the machine of a partition. It aims at the log end offset that the source has now. content says
// whether the records are an application's checkpoints.
//
// If nothing has been copied yet, the source needs no check, so the machine starts as Copying even if it is not
// reconciled. The host must therefore send TargetListed, and read the tail if asked, before the first fetch. Each review
// does that for all its machines. If the tail cannot be read, the machine becomes Unreconciled.
func New(now time.Time, config Config, source cluster.Bounds, content Content) *Machine {
	m := &Machine{
		Config:        config,
		checkedEpoch:  noEpoch,
		aim:           aim{end: source.End},
		checkpoints:   checkpointHold{content: content},
		reconciledEnd: notReconciled,
	}
	nothingCopied := m.Stored.RecordCount == 0 && m.position() <= source.Start
	if nothingCopied { // so the source cannot have lost a copied record, and needs no check
		m.sourceChecked = true
		m.checkedEpoch = source.LeaderEpoch
		m.fetchedAt = now
	}
	return m
}

// Name returns the partition's name, which is the same on both sides.
func (m *Machine) Name() cluster.Partition { return m.Source.Partition }

// IsMirror reports whether the records keep their offsets.
func (m *Machine) IsMirror() bool { return m.MirrorSource != "" }

func (m *Machine) position() int64 { return m.Stored.SourcePosition }

// Event is something that the host reports to a machine, such as the outcome of a request.
type Event interface {
	apply(m *Machine, now time.Time) Actions
}

// Step applies an event.
func (m *Machine) Step(now time.Time, e Event) Actions { return e.apply(m, now) }

// Actions are what the host must do after an event.
type Actions struct {
	// Entries must be appended to the state topic before the host writes any more of the partition's records.
	Entries  []state.Entry
	NextStep Action
	// LastingErr, unless nil, is a temporary error that has lasted long enough for the user to be told.
	LastingErr error
	// CopiedCount is the number of translated records that the event has shown to be on the target.
	CopiedCount int64
}

// Action is a step that a machine asks its host to take. The zero value is none.
type Action string

// The actions, each with the events by which the host reports its outcome.
const (
	// CheckSource ends in Checked or SourceFailed.
	CheckSource Action = "check the source"
	// ListSource follows a fetch that got OFFSET_OUT_OF_RANGE, and ends in OutOfRange.
	ListSource Action = "list the source's bounds"
	// FetchAgain ends in Fetched or FetchFailed.
	FetchAgain Action = "fetch without a pause"
	// ReadTargetTail reads the records after the last one that is known to be copied. It ends in TailRead or
	// TailUnreadable, or in Resolved if it follows a produce request.
	ReadTargetTail Action = "read the target's tail"
	// ImportSkip moves a mirror's end past offsets that the source has deleted, and ends in Imported.
	ImportSkip Action = "import the skip"
	// MoveToMirrorEnd sets the position to the mirror's log end offset, and needs no event.
	MoveToMirrorEnd Action = "move to the mirror's end"
)

// State says what a machine can do next. A machine normally goes through the first three states in order, and returns
// to Unchecked after a new leader epoch or a failed fetch.
type State string

// The states.
const (
	Unreconciled State = "unreconciled" // the host must read the end of the target's log
	Unchecked    State = "unchecked"    // the host must check the source
	Copying      State = "copying"      // the host may fetch records
	HeldBack     State = "held back"    // the next records are checkpoints that no review has released yet
	Stopped      State = "stopped"      // an error has ended the copying, until a review resumes it
	Abandoned    State = "abandoned"    // the source has lost its tail, and not even a new run continues
)

// State returns the machine's state. A stopped machine remembers whether its source is checked, so after it resumes it
// can return straight to Copying.
func (m *Machine) State() State {
	lostTail := m.Stored.StopReason != ""
	switch {
	case lostTail:
		return Abandoned
	case m.stopErr != nil:
		return Stopped
	case m.sourceChecked && m.isHeldBack():
		return HeldBack
	case m.sourceChecked:
		return Copying
	case m.isReconciled():
		return Unchecked
	}
	return Unreconciled
}

// CheckedAndRunning reports whether the source is checked, and the machine has not stopped.
func (m *Machine) CheckedAndRunning() bool { return m.stopErr == nil && m.sourceChecked }

// tolerate handles a failed request. The machine stops if the error is permanent, or the outage has lasted for the
// timeout. Otherwise the host will try again.
func (m *Machine) tolerate(now time.Time, failure cluster.Failure) Actions {
	lastingErr, stopErr := m.outage.Add(now, failure, m.Timeout)
	if stopErr != nil {
		return m.stop(stopErr)
	}
	return Actions{LastingErr: lastingErr}
}

func sourceFailure(err error) cluster.Failure { return cluster.Failure{Side: "source", Err: err} }
func targetFailure(err error) cluster.Failure { return cluster.Failure{Side: "target", Err: err} }

// endOutage forgets the temporary errors so far, because the machine has made progress.
func (m *Machine) endOutage() { m.outage = cluster.Outage{} }

func (m *Machine) stop(err error) Actions {
	m.stopErr = err
	return Actions{}
}

// StopErr returns why the machine is Stopped or Abandoned, or nil.
func (m *Machine) StopErr() error { return m.stopErr }

// StopCause returns the machine's health as a fact for a review. The cause is present if the machine has stopped,
// absent if it is healthy, and unknown during a lasting outage or while the source is unchecked.
func (m *Machine) StopCause(now, reviewBeganAt time.Time) observe.Fact[error] {
	var unknown observe.Fact[error]
	lastingErr := m.outage.LastingError(now)
	switch {
	case m.stopErr != nil:
		return observe.StopCauseFact(m.stopErr, reviewBeganAt)
	case lastingErr != nil:
		unknown.Certainty = observe.Certainty{Since: m.outage.Since(), Err: lastingErr}
		return unknown
	case !m.sourceChecked:
		return unknown
	}
	return observe.StopCauseFact(nil, reviewBeganAt)
}

// Resumed gives a stopped machine another try. An abandoned one stays as it is.
type Resumed struct{}

func (Resumed) apply(m *Machine, _ time.Time) Actions {
	if m.State() == Stopped {
		m.stopErr = nil
	}
	return Actions{}
}
