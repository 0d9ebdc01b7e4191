package bounds

import (
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logstart"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// Iggy counts the messages of each topic and partition in memory. These statistics can confirm
// known bounds, but they never replace them. They are zero for a partition that is still loading,
// and they include messages that are still being written and that a kill of the server would
// lose. A poll waits for both.

const (
	// A sweep of a topic doubts one partition, and one more for each sweepShare, up to maxSwept.
	sweepShare = 200
	maxSwept   = 10
	// A sweep doubts a bound from the age of sweepAge. The start gets that again for each sweepBytes
	// of the first message.
	sweepAge   = 10 * logstart.MinTTL
	sweepBytes = 1 << 10
	// descriptionBytes is about the size of a partition's description.
	descriptionBytes = 40
	// MinMisses is the least number of polls for bounds that a description replaces.
	MinMisses = 8
)

// Stats compares the server's statistics of a topic with the known bounds of its partitions.
type Stats struct {
	Source
	At      driver.Topic
	poller  *Poller
	tracked atomic.Pointer[[]*Tracker]

	// followed is true while the poller checks the topic. used tells it that there was a reader.
	followed, used atomic.Bool
	// reached tells it that a reader was at the end of a partition.
	reached atomic.Bool
	// current is true if the topic is followed and its last check succeeded.
	current atomic.Bool
	// failed is true if the poller's last check has failed.
	failed atomic.Bool
	// checkedAt is when the last successful check began, or nil.
	checkedAt atomic.Pointer[time.Time]
	misses    misses
	// statistics are those of the partitions in the last description, or nil.
	statistics atomic.Pointer[[]iggcon.PartitionContract]
	seeding    part.Mutex // held while a reader requests them for its Sizes

	// These belong to the poller.
	reachedAt time.Time
	sweptTo   int
	swept     bool // the next check must describe the topic

	// mu is held during a check, and guards the rest.
	mu part.Mutex
	// askedAt is when the last description for a reader began.
	askedAt time.Time
	// described is the topic in the last description, and listed in the last response of any kind.
	described, listed iggcon.Topic
	generation        uint64 // of the driver, before the description
	// reports has one element for each of reported.
	reports  []report
	reported []*Tracker
	// settled is true if no partition is waiting for a poll.
	settled bool
	// unexplained is true if a report is. The topic is then described in every check.
	unexplained bool
}

// report is what a description says about a partition.
type report struct {
	logend.Report
	// removed is the number of offsets below the end that have no message. It is the log start
	// offset if the log has no gaps, and it changes whenever that offset does.
	removed message.Position
	bytes   uint64
}

// missing is the report of a partition that a description lacks, or whose numbers make no sense.
var missing = report{Report: logend.Report{Unexplained: true}}

// SetPartitions replaces the partitions, which are sorted by index. A deleted topic has none.
func (t *Stats) SetPartitions(partitions []*Tracker) { t.tracked.Store(&partitions) }

func (t *Stats) partitions() []*Tracker { return *t.tracked.Load() }

// AssumeEmpty gives the partitions of a new topic bounds that have expired, so that one description
// can confirm them all. A sole writer would not wait for that.
func (t *Stats) AssumeEmpty() {
	if len(t.partitions()) < 2*MinMisses || t.StaleReads || t.SoleWriter {
		return
	}
	for _, p := range t.partitions() {
		if before := p.BeginPoll(); before.Floor == 0 {
			before.Began = before.Began.Add(-2 * logstart.MinTTL)
			p.ObserveEnd(before, 0, true)
			p.ObserveStart(0, logstart.FirstMessage{}, before.Began)
		}
	}
}

// search finds the one of a topic's partitions that has an index.
func search(partitions []*Tracker, index int64) (int, bool) {
	return part.Search(partitions, index, func(b *Tracker) uint32 { return b.who.Index })
}

// keepFollowing reports whether the topic is in use, and stops following it otherwise. It clears
// followed first, so that a concurrent Follow is either seen here or starts over.
func (t *Stats) keepFollowing() bool {
	t.followed.Store(false)
	keep := t.used.Load() || t.watched()
	t.followed.Store(keep)
	if !keep {
		t.current.Store(false)
	}
	return keep
}

// watched reports whether a consumer is waiting for any of the partitions.
func (t *Stats) watched() bool {
	return slices.ContainsFunc(t.partitions(), func(p *Tracker) bool { return p.Watchers.Len() > 0 })
}

// urgent reports whether a late check would delay a consumer, or make it poll for itself.
func (t *Stats) urgent(now time.Time) bool {
	return !t.current.Load() || now.Sub(t.reachedAt) < Linger || t.watched()
}

// sweep makes the next check describe the topic, and doubts the next few partitions.
func (t *Stats) sweep(now time.Time) {
	t.swept = true
	partitions := t.partitions()
	for range min(1+len(partitions)/sweepShare, maxSwept, len(partitions)) {
		t.sweptTo = (t.sweptTo + 1) % len(partitions)
		partitions[t.sweptTo].doubtIfOld(now)
	}
}

// check doubts the partitions that have changed. listed is the topic in a list that was requested
// at the given time, or nil. check reports whether a native client has written to a watched
// partition.
func (t *Stats) check(ctx context.Context, listed *iggcon.Topic, began time.Time) (native bool, err error) {
	if err := t.mu.Lock(ctx); err != nil {
		return false, err
	}
	defer t.mu.Unlock()
	partitions := t.partitions()
	if len(partitions) == 0 {
		return false, nil
	}
	if listed == nil || t.swept || !t.explains(listed, partitions) {
		t.swept = false
		return t.describe(ctx, partitions)
	}
	t.listed = *listed
	if !t.settled {
		t.reconcile(partitions)
	}
	t.checkedAt.Store(&began)
	return false, nil
}

// conclude ends a check of the poller. Without statistics, readers have to poll for themselves.
func (t *Stats) conclude(ok bool) {
	t.current.Store(ok)
	if !ok {
		t.checkedAt.Store(nil)
	}
	if t.failed.Swap(!ok) || !ok {
		for _, p := range t.partitions() {
			p.Watchers.Wake()
		}
	}
}

// misses counts the polls for bounds that one description would have spared. Tools, metrics and
// fetches ask for the bounds of all partitions, one after the other.
type misses struct {
	mu    sync.Mutex
	since time.Time // of the first
	count int
}

// add counts a poll for a bound that a description after a time would confirm. It reports whether
// such polls have cost as much as a description.
func (m *misses) add(needed time.Time, partitions int) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.since.After(needed) {
		m.since, m.count = time.Now(), 0
	}
	m.count++
	return partitions >= 2*MinMisses && m.count > max(MinMisses, partitions/requestCost)
}

// describeAfter describes the topic, unless a check or another reader's attempt has begun after a time.
func (t *Stats) describeAfter(ctx context.Context, needed time.Time) {
	backend.Waiting(ctx)
	if t.mu.Lock(ctx) != nil {
		return
	}
	defer t.mu.Unlock()
	checkedAt, partitions := t.checkedAt.Load(), t.partitions()
	if len(partitions) > 0 && !t.askedAt.After(needed) && (checkedAt == nil || !checkedAt.After(needed)) {
		t.askedAt = time.Now()
		_, _ = t.describe(ctx, partitions)
	}
}

// explains reports whether a listed topic has only gained messages that the gateway knows of.
func (t *Stats) explains(listed *iggcon.Topic, partitions []*Tracker) bool {
	switch {
	case t.unexplained, !slices.Equal(t.reported, partitions), t.generation != t.Generation():
		return false
	case *listed == t.listed:
		return true
	case listed.CreatedAt != t.listed.CreatedAt, listed.PartitionsCount != t.listed.PartitionsCount, listed.MessagesCount <= t.listed.MessagesCount:
		return false
	}
	expected := t.described.MessagesCount
	for i, p := range partitions {
		expected += uint64(max(p.Positions().End-t.reports[i].End, 0))
	}
	return listed.MessagesCount == expected
}

// describe asks the server about each partition, and doubts those that have changed.
func (t *Stats) describe(ctx context.Context, partitions []*Tracker) (native bool, err error) {
	began, generation := time.Now(), t.Generation()
	known := make([]message.Position, len(partitions))
	for i, p := range partitions {
		known[i] = p.Positions().End
	}
	details, err := t.Server.Topic(ctx, t.At)
	if err != nil {
		return false, err
	}
	if t.reports != nil && details.CreatedAt != t.described.CreatedAt {
		partitions[0].who.InvalidateTopic() // it may be another topic of the same name
	}
	reports := slices.Repeat([]report{missing}, len(partitions))
	for i := range details.Partitions {
		d := &details.Partitions[i]
		if j, ok := search(partitions, int64(d.Id)); ok {
			reports[j] = reportOf(d, known[j])
		}
	}
	t.unexplained = false
	for i, p := range partitions {
		r, previous := &reports[i], report{removed: -1}
		if j, ok := search(t.reported, int64(p.who.Index)); ok && t.reported[j] == p {
			previous = t.reports[j]
		}
		// A node of a cluster may lag behind, but it does not go back.
		if r.End < known[i] && (!t.StaleReads || r.End < previous.End) {
			r.Unexplained = true
		}
		t.unexplained = t.unexplained || r.Unexplained
		r.Changed = *r != previous
		native = p.noteChange(previous, *r) || native
	}
	t.described, t.listed = details.Topic, details.Topic
	t.reports, t.reported = reports, partitions
	t.generation = generation
	t.statistics.Store(&details.Partitions)
	t.reconcile(partitions)
	t.checkedAt.Store(&began)
	return native, nil
}

// reportOf interprets the description of a partition whose log is known to reach an end.
func reportOf(d *iggcon.PartitionContract, known message.Position) report {
	if d.CurrentOffset >= math.MaxInt64 || d.MessagesCount > math.MaxInt64 {
		return missing
	}
	end := message.Position(d.CurrentOffset) + 1
	if d.CurrentOffset == 0 && d.MessagesCount == 0 {
		end = min(known, 1) // the log has had no message, or one
	}
	return report{Report: logend.Report{End: end}, removed: end - message.Position(d.MessagesCount), bytes: d.SizeBytes}
}

func (t *Stats) reconcile(partitions []*Tracker) {
	now := time.Now()
	t.settled = true
	for i, p := range partitions {
		t.settled = p.reconcile(t.reports[i].Report, now) && t.settled
		t.reports[i].Changed = false
	}
}

// confirmedAt returns when a bound was last known to be right: when it was polled, or at the
// last check of the topic. It returns false if it is unknown, or was doubted since its poll.
func (t *Stats) confirmedAt(polledAt time.Time, doubted bool) (at time.Time, ok bool) {
	if polledAt.IsZero() || doubted {
		return polledAt, false
	}
	if checkedAt := t.checkedAt.Load(); checkedAt != nil && checkedAt.After(polledAt) {
		return *checkedAt, true
	}
	return polledAt, true
}

// Ends implements driver.Watcher. It includes the partitions that nobody waits for at this
// moment, because a consumer has no watcher between two fetches.
func (t *Stats) Ends() map[uint32]uint64 {
	ends := map[uint32]uint64{}
	for _, p := range t.partitions() {
		if s := p.Snapshot(); s.EndKnown() {
			ends[p.who.Index] = uint64(s.End)
		}
	}
	return ends
}

// Arrived implements driver.Watcher. It doubts the end, so that the next reader polls for it.
func (t *Stats) Arrived(partition uint32, end uint64) bool {
	partitions := t.partitions()
	i, ok := search(partitions, int64(partition))
	return ok && end <= math.MaxInt64 && partitions[i].announce(message.Position(end))
}
