// Package bounds is what is known about a partition's log without a poll. That comes from the journal, from what
// other packages report, and from the server's statistics.
//
// The rules are elsewhere, and do no I/O: those for the end of the log in package logend, whose comment defines the
// terms and is the place to begin, and those for its start in package logstart. [Tracker] is their host. It has the
// lock and the clock, passes events in (events.go), and tells readers whether they have to poll (freshness.go). Each of
// its users declares the methods that it calls. [Poller] and [Stats] request the statistics, to find the changes that
// others make.
//
// The other types hold one subject each, and have their own locks: [Hidden] offsets, the [History] of leader epochs,
// the [Skew] of timestamps, the [Sizes] of messages, [Audits] of the start, and the [Checkpoint] in the journal.
//
// The package reads no message, which belongs in package stored. It records a loss, but package loss decides what is one.
package bounds

import (
	"math"
	"sync"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/fence"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logstart"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/backend/watch"
)

// PastEnd is an offset or a position past the end of every log.
const PastEnd = math.MaxInt64

// Tracker holds the start and the end of one log. It is safe for concurrent use.
type Tracker struct {
	Audits     *Audits
	Checkpoint *Checkpoint
	Hidden     *Hidden
	History    *History
	Skew       *Skew
	Sizes      *Sizes
	Watchers   *watch.List

	who       *part.Identity
	numbering logend.Numbering
	stats     *Stats

	// The lock order is that of recovery.LossHandler, the mutex of txn.Index, Audits.mu, mu, History.mu.
	mu    sync.Mutex
	start logstart.Seen
	end   logend.Machine
	// polled is true once a poll has begun.
	polled bool
	// sent is Snapshot.Sent.
	sent chan struct{}
	// watchedAt is when a consumer last stopped waiting at the end.
	watchedAt time.Time
}

// New loads a partition's state from the journal. epoch returns its current leader epoch.
func New(who *part.Identity, numbering logend.Numbering, stats *Stats, term *fence.Term, epoch func() int32) *Tracker {
	lineage, audit := loadLineage(who)
	t := &Tracker{
		Audits: &Audits{audit: audit}, Hidden: loadHidden(who, term), History: loadHistory(who, epoch), Skew: &Skew{who: who}, Watchers: &watch.List{},
		who: who, numbering: numbering, stats: stats, end: logend.New(numbering, lineage, loadTail(who)),
	}
	t.Checkpoint, t.Sizes = &Checkpoint{of: t}, &Sizes{of: t}
	if t.Hidden.Base().Native { // no pass reads those messages again
		t.end.ObserveNative()
	}
	profile, _ := who.Journal.Get(who.Key(metastore.KeyProfile))
	t.Sizes.Profile.Load(profile)
	return t
}

// Extent is the positions of a log in Iggy, from Start up to, but excluding, End.
type Extent struct{ Start, End message.Position }

// Snapshot is where a log starts and ends at one moment.
type Snapshot struct {
	logstart.Seen
	logend.Machine
	// Tail is the mark at Shown if OffsetsKnown is true, and otherwise the last one that was known.
	Tail message.Mark
	// While Sending is true, Sent is closed when the batches are in the cache, or the send has failed.
	Sent <-chan struct{}
}

// BoundsKnown reports whether polls have shown both bounds of a log that has lost nothing.
func (s Snapshot) BoundsKnown() bool { return !s.StartAt.IsZero() && s.EndKnown() }

// OffsetsKnown reports whether the offsets of both bounds are known.
func (s Snapshot) OffsetsKnown() bool {
	return s.Head.Position == s.Start && s.Tail.Position >= s.Shown()
}

// EndOffsetKnown reports whether Tail is at the log's end, including any messages that readers may not get yet.
func (s Snapshot) EndOffsetKnown() bool { return s.Tail.Position >= s.End }

// Snapshot returns a copy of the state.
func (t *Tracker) Snapshot() Snapshot {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := Snapshot{Seen: t.start, Machine: t.end, Tail: t.end.ShownTail(), Sent: t.sent}
	s.Number(t.numbering.Mark(s.Start, s.Head))
	return s
}

// TruncationCount returns the number of accepted truncations.
func (t *Tracker) TruncationCount() int { return t.Snapshot().TruncationCount }

// NativeMessages returns the number of native messages that are known.
func (t *Tracker) NativeMessages() int64 {
	s := t.Snapshot()
	return s.Native()
}

// Positions returns the last known bounds of the log in Iggy.
func (t *Tracker) Positions() Extent {
	t.mu.Lock()
	defer t.mu.Unlock()
	return Extent{Start: t.start.Start, End: t.end.End}
}

// Visible returns the last known bounds that Kafka clients see.
func (t *Tracker) Visible() backend.Bounds { return t.VisibleAt(t.Snapshot()) }

// VisibleAt is Visible for a snapshot.
func (t *Tracker) VisibleAt(s Snapshot) backend.Bounds {
	return backend.Bounds{Start: min(t.Hidden.logStart(s.Head.Offset), s.Tail.Offset), End: s.Tail.Offset}
}

// HighestEnd returns the highest position that this process or the journal knows the log to have reached, or 0.
func (t *Tracker) HighestEnd() message.Position {
	end, _ := t.HighestEndAndOffset()
	return end
}

// HighestEndAndOffset is HighestEnd, and returns the highest such offset too.
func (t *Tracker) HighestEndAndOffset() (message.Position, int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.end.Reached(t.proof())
}

func (t *Tracker) proof() logend.Proof {
	saved := message.Position(t.who.StoredNumber(metastore.KeyEnd, "log end offset"))
	return logend.Proof{End: max(saved, t.Hidden.FenceList().Latest().Position), Offset: t.Hidden.reachedOffset()}
}
