package bounds

import (
	"context"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/backend/watch"
)

// maxSendDelay is how long a send waits for a description, which may be queued behind a topic change.
const maxSendDelay = 100 * time.Millisecond

// Reads tells readers whether the known bounds are recent enough.
type Reads struct{ View }

// Freshness returns the visible bounds, and which of them are recent enough for a reader at the
// offset. The end matters only to a reader that has reached it. Their age counts up to the time at
// which the reader has asked, or else a slow server's responses would expire before they arrive.
func (b Reads) Freshness(offset int64, asked time.Time) (visible backend.Bounds, startOK, endOK bool, loss error) {
	s := b.Snapshot()
	visible = b.VisibleAt(s)
	if s.Loss != nil && time.Since(s.lossAt) < LossTTL {
		return visible, false, false, s.Loss
	}
	current := b.stats.current.Load()
	startAt, unmarked := b.stats.confirmedAt(s.StartAt, s.DoubtedAt())
	startOK = s.Loss == nil && s.KnowsHead() && (unmarked && current || asked.Sub(startAt) < s.TTL())
	endAt, unmarked := b.stats.confirmedAt(s.endAt, s.endMarkedAt)
	if b.stats.StaleReads {
		endAt = s.endAt // the statistics may be from a node that lags behind
	}
	recent := offset == visible.End && current || b.stats.SoleWriter || asked.Sub(endAt) < endTTL
	numbered := s.Tail.Position >= s.Shown()
	// Clients may have seen a higher end than the checkpoint has, so it does not do even for those that lag.
	endOK = unmarked && (offset < visible.End && (numbered || s.Tail.Position != s.loadedTail) || recent && numbered)
	// A send in flight is about to show the end, and wakes the watchers then.
	return visible, startOK, endOK || s.Sending != nil && offset <= visible.End, nil
}

// CountedAt returns the time for the Freshness of a caller that only counts the records from an offset on, and has
// made the poller follow the topic. For a consumer that lags, the start does not expire before the poller's
// check: a fetch counts all its partitions, and its reads check the few that it has room for.
func (b Reads) CountedAt(offset int64) time.Time {
	s := b.Snapshot()
	if v := b.VisibleAt(s); v.Start <= offset && offset < v.End && s.Known() && !s.Doubted() && !b.stats.failed.Load() {
		return s.StartAt
	}
	return time.Now()
}

// Confirm describes the topic, if that can confirm an expired bound for less than polls cost: the one
// for a large first message, or those for many partitions. After an error, the caller polls.
func (b Reads) Confirm(ctx context.Context, offset int64, asked time.Time) {
	s, t := b.Snapshot(), b.stats
	_, startOK, endOK, _ := b.Freshness(offset, asked)
	polledAt, markedAt, needed := s.StartAt, s.DoubtedAt(), asked.Add(-s.TTL())
	if startOK {
		polledAt, markedAt, needed = s.endAt, s.endMarkedAt, asked.Add(-endTTL)
	}
	if _, unmarked := t.confirmedAt(polledAt, markedAt); !unmarked || s.Loss != nil || startOK && (endOK || t.StaleReads) {
		return
	}
	large := !startOK && !s.startIsOld(asked) && s.First.Size > int64(requestCost+len(t.partitions()))*descriptionBytes
	if large || t.misses.add(needed, len(t.partitions())) {
		t.describeAfter(ctx, needed)
	}
}

// EndWithin reports whether the end is confirmed within an age. If the ends of many partitions are not,
// it describes the topic.
func (b Sends) EndWithin(ctx context.Context, age time.Duration) bool {
	s, t, needed := b.Snapshot(), b.stats, time.Now().Add(-age)
	if at, unmarked := t.confirmedAt(s.endAt, s.endMarkedAt); at.Before(needed) && unmarked && !t.StaleReads && t.misses.add(needed, len(t.partitions())) {
		ctx, cancel := context.WithTimeout(ctx, maxSendDelay)
		defer cancel()
		t.describeAfter(ctx, needed)
	}
	return !b.EndConfirmedAt(b.Snapshot()).Before(needed)
}

// Unwatch removes a watcher, whose consumer is about to read what has woken it.
func (b Reads) Unwatch(w watch.Watcher) {
	b.mu.Lock()
	b.state.watchedAt = time.Now()
	b.mu.Unlock()
	b.watchers.Remove(w)
}

// StartDoubted reports whether the start has been marked since a time, and its poll is due.
func (b Reads) StartDoubted(since time.Time) bool {
	s := b.Snapshot()
	return !s.DoubtedAt().Before(since) && s.Expired(since)
}

// startIsOld reports whether statistics have stood in for a poll of the start for long enough. That
// takes longer if its message is large, so that the traffic does not depend on the size.
func (s *State) startIsOld(now time.Time) bool {
	return now.Sub(s.StartAt) >= sweepAge*time.Duration(1+s.First.Size/sweepBytes)
}

// markIfOld makes the next reader poll a bound that has not been polled for long.
func (b *shared) markIfOld(now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch s := &b.state; {
	case s.startIsOld(now):
		s.Doubt(now)
	case now.Sub(s.endAt) >= sweepAge:
		s.endMarkedAt = now
	}
}

// noteArrival marks the end if an announced one is news, and reports that.
func (b *shared) noteArrival(end message.Position) (native bool) {
	b.mu.Lock()
	if native = end > b.state.End && b.state.Sending == nil; native {
		b.state.endMarkedAt = time.Now()
	}
	b.mu.Unlock()
	if native {
		b.watchers.Wake()
	}
	return native
}

// noteChange marks the bounds if messages were removed or replaced between two reports. It reports whether
// a native client has written for a watcher.
func (b *shared) noteChange(previous, r report) (native bool) {
	b.mu.Lock()
	replaced := r.end == previous.end && r.removed == previous.removed && r.bytes != previous.bytes
	if replaced || r.removed != previous.removed && r.removed != b.state.Start {
		now := time.Now()
		b.state.Doubt(now)
		b.state.endMarkedAt = now
	}
	native = r.end > max(previous.end, b.state.End) && b.state.Sending == nil
	b.mu.Unlock()
	return native && b.watchers.Len() > 0
}

// reconcile marks the end if a report contradicts it, and wakes the watchers while a poll is
// due. One poll may not be enough, because it can reach a node that lags behind. reconcile
// returns true if nothing is left to do.
func (b *shared) reconcile(r report, now time.Time) (settled bool) {
	b.mu.Lock()
	// Marking a bound again for the same report would only outdate the poll that is in flight.
	news := r.changed || r.unexplained
	if (r.end > b.state.End || r.unexplained) && (news || !b.state.endAt.Before(b.state.endMarkedAt)) {
		b.state.endMarkedAt = now
	}
	// Only the first message tells whether native messages continue the log, or have refilled it.
	mayBeRefilled := r.end > b.state.End && b.state.Sending == nil && b.state.Expired(now)
	if (r.unexplained || mayBeRefilled) && (news || !b.state.Doubted()) {
		b.state.Doubt(now)
	}
	known := !b.state.endAt.IsZero()
	endDue := r.end > b.state.End || r.unexplained || known && b.state.endAt.Before(b.state.endMarkedAt)
	startDue := !b.state.StartAt.IsZero() && b.state.Doubted()
	// The writer wakes the watchers itself when its send is complete.
	wake := endDue && b.state.Sending == nil || startDue && b.state.Expired(now)
	b.mu.Unlock()
	if wake {
		b.watchers.Wake()
	}
	return !endDue && !startDue || !known && b.watchers.Len() == 0
}
