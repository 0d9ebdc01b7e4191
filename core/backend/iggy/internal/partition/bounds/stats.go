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

// This file makes the poller's check of one topic (see poller.go). Iggy counts the messages of each topic and
// partition in memory. These statistics can confirm a known bound or raise a doubt about it, but they never set a
// bound, for two reasons. They are zero for a partition that is still loading. And they include messages that are
// still being written, which a kill of the server would lose. A poll waits for the loading and for the write.
//
// These terms are used:
//
//   - A "listing" is Iggy's list of a stream's topics. It has only the totals of each topic, whereas the topic
//     statistics also have the numbers of each partition.
//   - To "doubt" a bound is to make its next reader poll for it.

const (
	// descriptionBytes is about the size of one partition in the topic statistics.
	descriptionBytes = 40
	// MinMisses is the least number of polls for bounds after which readers request the topic statistics; see misses.
	MinMisses = 8
)

// Stats compares the server's statistics of a topic with the known bounds of its partitions.
type Stats struct {
	Source
	At     driver.Topic
	poller *Poller
	// tracked has the partitions that this gateway serves; see SetPartitions.
	tracked atomic.Pointer[[]*Tracker]

	// followed is true while the poller checks the topic. Readers set used, and the poller clears it in each round.
	followed, used atomic.Bool
	// reached is like used, for consumers that were at the end of a partition.
	reached atomic.Bool
	// current is true if the topic is followed and its last check succeeded.
	current atomic.Bool
	// failed is true if the poller's last check has failed.
	failed atomic.Bool
	// awaited is the number of partitions in waiting polls; see arrivals.go.
	awaited atomic.Int64
	// checkedAt is when the last successful check began, or nil.
	checkedAt atomic.Pointer[time.Time]
	misses    misses
	// statistics holds the partitions of the last topic statistics, or nil.
	statistics atomic.Pointer[[]iggcon.PartitionContract]
	seeding    part.Mutex // held while a reader requests them for its Sizes

	// Only the poller's goroutine uses these fields. reachedAt is when it last found reached set, and sweptTo is the
	// last partition that a sweep has looked at.
	reachedAt time.Time
	sweptTo   int
	statsDue  bool // the next check must request the topic statistics

	// mu is held during a check, and guards the rest.
	mu part.Mutex
	// askedAt is when describeAfter last began a request for a reader.
	askedAt time.Time
	// described has the topic's totals from its last statistics. listed has the latest totals, from those or a
	// listing.
	described, listed iggcon.Topic
	lastConnection    uint64 // Source.LastConnection before the last statistics were requested
	// reports[i] is what the last statistics said about the partition reportedFor[i].
	reports     []report
	reportedFor []*Tracker
	// settled is true if no partition is waiting for a poll.
	settled bool
	// unexplained is true if any report is Unexplained. Every check then requests the topic statistics.
	unexplained bool
}

// report is what the topic statistics say about one partition.
type report struct {
	logend.Report
	// removed is the number of offsets below the end that have no message. It is the log start
	// offset if the log has no gaps, and it changes whenever that offset does.
	removed message.Position
	bytes   uint64
}

// missing is the report for a partition that the statistics lack, or whose numbers make no sense.
var missing = report{Report: logend.Report{Unexplained: true}}

// SetPartitions replaces the partitions, which are sorted by index. A deleted topic has none.
func (t *Stats) SetPartitions(partitions []*Tracker) { t.tracked.Store(&partitions) }

func (t *Stats) partitions() []*Tracker { return *t.tracked.Load() }

// AssumeEmpty saves a new topic with many partitions a poll for each. It records them as empty, but at a time so long
// ago that those bounds have expired. One request for the statistics then confirms them all. With SoleWriter it does
// nothing, because readers would use the assumed end without that confirmation.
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

// search finds the partition with an index in a list that is sorted by index.
func search(partitions []*Tracker, index int64) (int, bool) {
	return part.Search(partitions, index, func(b *Tracker) uint32 { return b.who.Index })
}

// keepFollowing reports whether the topic is still in use, and otherwise marks it as no longer followed.
//
// A reader may call Follow at the same time, which sets used and then reads followed. keepFollowing clears followed
// and then reads used. So either it sees that reader, or the reader sees followed cleared, and registers the topic
// again.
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

// urgent reports whether a late check would delay a consumer, or make it poll for itself. That is so if no successful
// check is current, if a consumer has recently reached the end of a partition, or if one is waiting there.
func (t *Stats) urgent(now time.Time) bool {
	return !t.current.Load() || now.Sub(t.reachedAt) < Linger || t.watched()
}

// check doubts the partitions that have changed. listed is the topic's entry in a listing that was requested at began,
// or nil. If the gateway's own writes explain that entry, check needs no request. It reports whether a native client
// has written to a watched partition.
func (t *Stats) check(ctx context.Context, listed *iggcon.Topic, began time.Time) (native bool, err error) {
	if err := t.mu.Lock(ctx); err != nil {
		return false, err
	}
	defer t.mu.Unlock()
	partitions := t.partitions()
	if len(partitions) == 0 {
		return false, nil
	}
	if listed == nil || t.statsDue || !t.explains(listed, partitions) {
		t.statsDue = false
		return t.describe(ctx, partitions)
	}
	t.listed = *listed
	if !t.settled { // some partition was still waiting for a poll after the last check
		t.reconcile(partitions)
	}
	t.checkedAt.Store(&began)
	return false, nil
}

// conclude records whether the poller's check has succeeded. After a failure, readers have to poll for themselves. So
// the watchers are woken after each failure, and at the first success that follows.
func (t *Stats) conclude(ok bool) {
	t.current.Store(ok)
	if !ok {
		t.checkedAt.Store(nil)
	}
	hadFailed := t.failed.Swap(!ok)
	if hadFailed || !ok {
		for _, p := range t.partitions() {
			p.Watchers.Wake()
		}
	}
}

// misses counts the recent polls for bounds that one request for the topic statistics would have made unnecessary.
// Tools, metrics and fetches ask for the bounds of all partitions, one after the other. After the first few polls, it
// is cheaper to confirm all remaining partitions at once.
type misses struct {
	mu    sync.Mutex
	since time.Time // when the first counted poll was
	count int
}

// add counts one poll for a bound that has to be confirmed after the time needed. The count restarts if it began
// before then. add reports whether the counted polls have cost as much as a request for the statistics, in
// which requestCost partitions cost as much as one poll.
func (m *misses) add(needed time.Time, partitions int) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.since.After(needed) {
		m.since, m.count = time.Now(), 0
	}
	m.count++
	return partitions >= 2*MinMisses && m.count > max(MinMisses, partitions/requestCost)
}

// describeAfter requests the topic statistics for a reader, unless a successful check or another reader's request has
// begun after the time needed. It ignores errors, after which the reader polls.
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

// explains reports whether the topic's entry in a listing is unchanged, or has grown by exactly the messages that the
// gateway knows of. Its statistics are then not needed.
func (t *Stats) explains(listed *iggcon.Topic, partitions []*Tracker) bool {
	switch {
	// The last statistics are no basis: they left a question open, were for other partitions, or may be from before a
	// restart of the server.
	case t.unexplained, !slices.Equal(t.reportedFor, partitions), t.lastConnection != t.LastConnection():
		return false
	case driver.SameTopic(*listed, t.listed):
		return true
	// The entry has changed in a way that appends alone cannot cause.
	case listed.CreatedAt != t.listed.CreatedAt, listed.PartitionsCount != t.listed.PartitionsCount, listed.MessagesCount <= t.listed.MessagesCount:
		return false
	}
	// Expect the total of the last statistics, plus as many messages as each known end has advanced beyond them.
	expected := t.described.MessagesCount
	for i, p := range partitions {
		expected += uint64(max(p.Positions().End-t.reports[i].End, 0))
	}
	return listed.MessagesCount == expected
}

// describe requests the topic statistics, and doubts the partitions that have changed. It reports whether a native
// client has written to a watched partition. The caller holds mu.
func (t *Stats) describe(ctx context.Context, partitions []*Tracker) (native bool, err error) {
	began, lastConnection := time.Now(), t.LastConnection()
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
			reports[j].End = partitions[j].meant(reports[j].End)
		}
	}
	t.unexplained = false
	for i, p := range partitions {
		// A partition without an earlier report is compared with one whose removed is -1, so it counts as changed.
		r, previous := &reports[i], report{removed: -1}
		if j, ok := search(t.reportedFor, int64(p.who.Index)); ok && t.reportedFor[j] == p {
			previous = t.reports[j]
		}
		// A log that is shorter than known may have lost records. In a cluster, the node may only lag, so there the
		// end must also have moved back since the previous report.
		if r.End < known[i] && (!t.StaleReads || r.End < previous.End) {
			r.Unexplained = true
		}
		t.unexplained = t.unexplained || r.Unexplained
		r.Changed = *r != previous
		native = p.noteChange(previous, *r) || native
	}
	t.described, t.listed = details.Topic, details.Topic
	t.reports, t.reportedFor = reports, partitions
	t.lastConnection = lastConnection
	t.statistics.Store(&details.Partitions)
	t.reconcile(partitions)
	t.checkedAt.Store(&began)
	return native, nil
}

// reportOf interprets the statistics of one partition. known is an end that its log is known to have reached.
func reportOf(d *iggcon.PartitionContract, known message.Position) report {
	if d.CurrentOffset >= math.MaxInt64 || d.MessagesCount > math.MaxInt64 {
		return missing
	}
	end := message.Position(d.CurrentOffset) + 1
	if d.CurrentOffset == 0 && d.MessagesCount == 0 {
		// CurrentOffset is the position of the last message. So these numbers fit both a log that has never had a
		// message, and one whose only message has been deleted. The known end tells them apart.
		end = min(known, 1)
	}
	return report{Report: logend.Report{End: end}, removed: end - message.Position(d.MessagesCount), bytes: d.SizeBytes}
}

// reconcile compares each partition with its last report, and notes whether any still waits for a poll.
func (t *Stats) reconcile(partitions []*Tracker) {
	now := time.Now()
	t.settled = true
	for i, p := range partitions {
		t.settled = p.reconcile(t.reports[i].Report, now) && t.settled
		t.reports[i].Changed = false
	}
}

// confirmedAt returns when a bound was last known to be right: at its last poll, or at the last successful check of
// the topic if that is later. ok is false if the bound has never been polled, or is doubted.
func (t *Stats) confirmedAt(polledAt time.Time, doubted bool) (at time.Time, ok bool) {
	if polledAt.IsZero() || doubted {
		return polledAt, false
	}
	if checkedAt := t.checkedAt.Load(); checkedAt != nil && checkedAt.After(polledAt) {
		return *checkedAt, true
	}
	return polledAt, true
}
