package partition

import (
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// State says what a copy can do next.
type State string

// The states.
const (
	Unreconciled State = "unreconciled" // the target's tail must be read
	Unchecked    State = "unchecked"    // the source's tail must be checked
	Copying      State = "copying"      // it may fetch
	HeldBack     State = "held back"    // the source has records for it, and all of them must wait
	Stopped      State = "stopped"      // an error has ended it for this run
	Abandoned    State = "abandoned"    // the source has lost records that were copied
)

// Event is something that has happened to a copy. Each is declared beside the code that handles it.
type Event interface {
	apply(c *Copy, now time.Time) Actions
}

// Actions are what the host must do after an event.
type Actions struct {
	// Store are entries for the state topic. They come first.
	Store []state.Entry
	Do    Action
	// Report, unless nil, is a temporary error that has lasted long enough for the user to see it.
	Report error
	// Copied is the number of translated records that the event has shown to be on the target.
	Copied int64
}

// Action is the host's next step for a copy. The zero value is none.
type Action string

// The actions, and the events that report their outcomes.
const (
	Check      Action = "check the source"         // Checked, or SourceFailed
	ListSource Action = "list the source's bounds" // OutOfRange
	FetchAgain Action = "fetch without a pause"    // Fetched, or FetchFailed
	ReadTail   Action = "read the target's tail"   // TailRead or TailUnreadable; after Produced, Resolved
	ImportSkip Action = "import the skip"          // Imported
	Advance    Action = "move to the mirror's end" // none
)

// Config is what never changes in a copy.
type Config struct {
	Source, Target cluster.Ref
	// Mirror is the target topic's mirror.source, or empty if offsets are translated.
	Mirror string
	// Stored is the stored state.
	Stored *state.Partition
	// Timeout is how long temporary errors are tolerated. Zero is no limit.
	Timeout time.Duration
}

// Copy is the copy of one partition. Only Step changes it, and one goroutine at a time may use it.
type Copy struct {
	Config

	source     sourceView
	target     targetView
	goal       goal
	tombstones tombstoneWatch
	hold       positionHold
	// outage times the temporary errors since the last progress.
	outage cluster.Outage
	// stopped says why the partition is not copied any more.
	stopped error
}

// sourceView is what a copy knows of the source's log.
type sourceView struct {
	// checked says that the tail was checked in the leader epoch, and that no fetch has failed since.
	checked bool
	// epoch is -1 before the first check, and for a source without leader epochs.
	epoch int32
	// stable is the last stable offset in that epoch, as of the time fetched.
	stable  int64
	fetched time.Time
	// skipped counts the offsets that were deleted before a mirror had them, since the last SkipsJudged.
	skipped int64
}

// targetView is what a copy knows of the target's log.
type targetView struct {
	// reconciledAt is the log end offset when the tail was last read, or -1.
	reconciledAt int64
	// resending says that a translated batch has failed, and will be sent again.
	resending bool
	// full says that there was no space for the last import.
	full bool
}

// New returns the copy of a partition that has some bounds on the source now.
func New(now time.Time, config Config, source cluster.Bounds, content Content) *Copy {
	c := &Copy{
		Config: config,
		source: sourceView{epoch: -1},
		target: targetView{reconciledAt: -1},
		goal:   goal{end: source.End},
		hold:   positionHold{content: content},
	}
	if c.Stored.Records == 0 && c.Stored.Next <= source.Start { // there is nothing to check
		c.source = sourceView{checked: true, epoch: source.Epoch, fetched: now}
	}
	return c
}

// Step applies an event.
func (c *Copy) Step(now time.Time, e Event) Actions { return e.apply(c, now) }

// State returns the state. It is derived, because a stopped copy is still checked, and resumes with what that has found.
func (c *Copy) State() State {
	switch {
	case c.Stored.Stopped != "":
		return Abandoned
	case c.stopped != nil:
		return Stopped
	case c.source.checked && c.hold.blocks(c.Stored.Next, c.source.stable):
		return HeldBack
	case c.source.checked:
		return Copying
	case c.reconciled():
		return Unchecked
	}
	return Unreconciled
}

func (c *Copy) reconciled() bool { return c.IsMirror() || c.target.reconciledAt >= 0 }

// Name returns the partition's name, which is the same on both sides.
func (c *Copy) Name() cluster.Partition { return c.Source.Partition }

// IsMirror reports whether the records keep their offsets.
func (c *Copy) IsMirror() bool { return c.Mirror != "" }

// Err returns why the copy is Stopped or Abandoned, or nil.
func (c *Copy) Err() error { return c.stopped }

// Active reports whether the copy is Copying or HeldBack.
func (c *Copy) Active() bool { return c.stopped == nil && c.source.checked }

// Done reports whether a run that does not follow has nothing to fetch.
func (c *Copy) Done() bool {
	return c.stopped != nil || c.source.checked && c.Stored.Next >= c.goal.stable
}

// StillHolds reports whether the target holds what it held when its copied records ended at an offset. It does
// not if its topic was deleted and copied again, or if it has lost its tail.
func (c *Copy) StillHolds(current *state.State, end int64) bool {
	return current.Partition(c.Name()) == c.Stored && c.Stored.End >= end
}

// Fault returns the copy's health, as a fact of a snapshot that began at a time.
func (c *Copy) Fault(now, began time.Time) observe.Fact[error] {
	failure := c.outage.Lasting(now)
	switch {
	case c.stopped != nil:
		return observe.FaultOf(c.stopped, began)
	case failure != nil:
		return observe.Fact[error]{Certainty: observe.Certainty{Since: c.outage.Since(), Reason: failure}}
	case !c.source.checked:
		return observe.Fact[error]{}
	}
	return observe.FaultOf(nil, began)
}

func (c *Copy) stop(err error) Actions {
	c.stopped = err
	return Actions{}
}

func (c *Copy) endOutage() { c.outage = cluster.Outage{} }

// tolerate stops the copy unless a failure is temporary and within the timeout.
func (c *Copy) tolerate(now time.Time, f cluster.Failure) Actions {
	report, err := c.outage.Add(now, f, c.Timeout)
	if err != nil {
		return c.stop(err)
	}
	return Actions{Report: report}
}

func ofSource(err error) cluster.Failure { return cluster.Failure{Side: "source", Err: err} }
func ofTarget(err error) cluster.Failure { return cluster.Failure{Side: "target", Err: err} }
