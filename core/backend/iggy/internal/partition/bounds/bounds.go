// Package bounds is what is known about a partition's log without a poll: where it starts and ends,
// which offsets are hidden, its leader epochs and the sizes of its messages. That comes from the journal,
// from what other packages report, and from the server's statistics, which [Poller] requests to find
// the changes that others make.
//
// It reads no message: that belongs in package stored. It records a loss, but package loss
// decides what is one. The rules for the start of the log are in package logstart.
package bounds

import (
	"math"
	"sync"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/fence"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logstart"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/backend/watch"
)

const (
	// endTTL is how long a log end offset is trusted if native clients may write. Readers at
	// the end rely on the poller instead, while it follows the topic.
	endTTL = 10 * time.Millisecond
	// LossTTL is how long a log that has lost records is not checked again.
	LossTTL = time.Second
	// PastEnd is an offset or a position past the end of every log.
	PastEnd = math.MaxInt64
)

// Tracker is the parts of what is known about a log. Only its partition holds it, and gives each
// component the parts that it needs.
type Tracker struct {
	// These are the ways to read and change where the log starts and ends.
	View
	Polls      Polls
	Marks      Marks
	Sends      Sends
	Holds      Holds
	Reads      Reads
	Losses     Losses
	Checkpoint *Checkpoint

	Audits   *Audits
	Hidden   *Hidden
	History  *History
	Skew     *Skew
	Sizes    *Sizes
	Watchers *watch.List
}

// shared is the state behind the parts of a Tracker.
//
// Invariant: the end is a position that Iggy has reached, and only an accepted truncation lowers
// it. Readers never see an end that covers records which may still be withdrawn.
type shared struct {
	who        *part.Identity
	numbering  Numbering
	hidden     *Hidden
	history    *History
	sizes      Sizes
	audits     Audits
	watchers   watch.List
	checkpoint Checkpoint
	stats      *Stats

	// The lock order is that of recovery.Loss, the mutex of txn.Index, Audits.mu, mu, History.mu.
	mu    sync.Mutex
	state State
	// lineage is stored in the journal. latest, the last message that is known, is not.
	lineage Lineage
	latest  Landmark
	// required is an end offset that the journal proves, besides those of Hidden.
	required int64
	// native counts the messages before the tail that Kafka clients do not get.
	native int64
	// previousTail is the tail's checkpoint one interval earlier.
	previousTail metastore.BatchEnd
}

// New loads a partition's state from the journal. epoch returns its current leader epoch.
func New(who *part.Identity, numbering Numbering, stats *Stats, term *fence.Term, epoch func() int32) *Tracker {
	b := &shared{who: who, numbering: numbering, hidden: loadHidden(who, term), history: loadHistory(who, epoch), stats: stats}
	b.lineage, b.audits.audit = loadLineage(who)
	b.sizes.of, b.checkpoint.shared = b, b
	b.loadTail()
	if b.hidden.Compacted.Load().Base().Native { // no pass reads those messages again
		b.native = max(b.native, 1)
	}
	profile, _ := who.Meta.Get(who.Key(metastore.KeyProfile))
	b.sizes.Profile.Load(profile)
	v := View{b}
	return &Tracker{
		View: v, Polls: Polls{v}, Marks: Marks{v}, Sends: Sends{v}, Holds: Holds{b}, Reads: Reads{v}, Losses: Losses{v}, Checkpoint: &b.checkpoint,
		Audits: &b.audits, Hidden: b.hidden, History: b.history, Skew: &Skew{who: who}, Sizes: &b.sizes, Watchers: &b.watchers,
	}
}

// Extent is the positions of a log in Iggy, from Start up to, but excluding, End.
type Extent struct{ Start, End message.Position }

// State is where a log starts and ends.
type State struct {
	logstart.Seen
	// End is the end in Iggy as of endAt. A zero time means unknown.
	End   message.Position
	endAt time.Time
	// watchedAt is when a consumer last stopped waiting at the end.
	watchedAt time.Time
	// Tail is the mark at Shown if Numbered is true, and otherwise the last one that was known.
	Tail message.Mark
	// loadedTail is the position of the stored checkpoint that Tail began with, or 0.
	loadedTail message.Position
	// The end is marked when the server's statistics suggest that it has changed. It then needs
	// a poll that begins after that time.
	endMarkedAt time.Time

	// floor is the position below which the log cannot end without having lost records.
	floor       message.Position
	floorLoaded bool
	Truncations int // accepted ones
	// Loss is the error for a loss that nobody has accepted, as last seen at lossAt.
	Loss   error
	lossAt time.Time

	// While held, readers see heldEnd as the end.
	held    bool
	heldEnd message.Position
	// While Frozen, polls do not advance the end.
	Frozen bool
	// While Fencing, nothing advances the end.
	Fencing bool

	// Sending is set during a normal send, which gets offsets from SendBase on. It is closed
	// when the batches are in the cache, or the send has failed.
	Sending  chan struct{}
	SendBase int64
}

// Known reports whether polls have shown both bounds of a log that has lost nothing.
func (s State) Known() bool { return !s.StartAt.IsZero() && !s.endAt.IsZero() && s.Loss == nil }

// Shown returns the end of the messages that readers may get.
func (s State) Shown() message.Position {
	if s.held {
		return min(s.End, s.heldEnd)
	}
	return s.End
}

// Numbered reports whether the offsets of both bounds are known.
func (s State) Numbered() bool { return s.Head.Position == s.Start && s.Tail.Position >= s.Shown() }

// advance moves the end forward.
func (s *State) advance(end message.Position) (grew bool) {
	if s.Frozen || s.Fencing {
		return false
	}
	grew = end > s.End
	s.End = max(s.End, end)
	s.floor = max(s.floor, s.End)
	return grew
}

// View reads the bounds.
type View struct{ *shared }

// Snapshot returns a copy of the state.
func (b View) Snapshot() State {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := b.state
	s.Number(b.numbering.mark(s.Start, s.Head))
	s.Tail = b.numbering.mark(s.Shown(), s.Tail)
	return s
}

// TruncationCount returns the number of accepted truncations.
func (b View) TruncationCount() int { return b.Snapshot().Truncations }

// Stored returns the last known bounds of the log in Iggy.
func (b View) Stored() Extent {
	s := b.Snapshot()
	return Extent{Start: s.Start, End: s.End}
}

// Visible returns the last known bounds that Kafka clients see.
func (b View) Visible() backend.Bounds { return b.VisibleAt(b.Snapshot()) }

func (b View) VisibleAt(s State) backend.Bounds {
	return backend.Bounds{Start: min(b.hidden.logStart(s.Head.Offset), s.Tail.Offset), End: s.Tail.Offset}
}

// Lineage returns the current lineage.
func (b View) Lineage() Lineage {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.lineage
}

// StartConfirmedAt returns when the start of a snapshot was last known to be right.
func (b View) StartConfirmedAt(s State) time.Time {
	at, _ := b.stats.confirmedAt(s.StartAt, s.DoubtedAt())
	return at
}

// EndConfirmedAt returns when the end of a snapshot was last known to be right.
func (b View) EndConfirmedAt(s State) time.Time {
	at, _ := b.stats.confirmedAt(s.endAt, s.endMarkedAt)
	return at
}
