package bounds

import (
	"context"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logstart"
)

const (
	// endTTL is how long a log end offset is trusted if native clients may write. Readers at
	// the end rely on the poller instead, while it follows the topic.
	endTTL = 10 * time.Millisecond
	// LossTTL is how long a log that has lost records is not checked again.
	LossTTL = time.Second
	// maxSendDelay is how long a send waits for a description, which may be queued behind a topic change.
	maxSendDelay = 100 * time.Millisecond
)

// StartConfirmedAt returns when the start of a snapshot was last known to be right.
func (t *Tracker) StartConfirmedAt(s Snapshot) time.Time {
	at, _ := t.stats.confirmedAt(s.StartAt, s.StartDoubted())
	return at
}

// EndConfirmedAt returns when the end of a snapshot was last known to be right.
func (t *Tracker) EndConfirmedAt(s Snapshot) time.Time {
	at, _ := t.stats.confirmedAt(s.EndAt, s.EndDoubted())
	return at
}

// Freshness returns the visible bounds, and which of them are recent enough for a reader at the
// offset. The end matters only to a reader that has reached it. Their age counts up to the time at
// which the reader has asked, or else a slow server's responses would expire before they arrive.
func (t *Tracker) Freshness(offset int64, asked time.Time) (visible backend.Bounds, startOK, endOK bool, loss error) {
	s := t.Snapshot()
	visible = t.VisibleAt(s)
	lost := s.State() == logend.Lost
	if lost && time.Since(s.RefusedAt) < LossTTL {
		return visible, false, false, s.Refusal
	}
	followed := t.stats.current.Load()
	startAt, trusted := t.stats.confirmedAt(s.StartAt, s.StartDoubted())
	startOK = !lost && s.KnowsHead() && (trusted && followed || asked.Sub(startAt) < s.TTL())

	endAt, trusted := t.stats.confirmedAt(s.EndAt, s.EndDoubted())
	if t.stats.StaleReads {
		endAt = s.EndAt // the statistics may be from a node that lags behind
	}
	numbered := s.Tail.Position >= s.Shown()
	switch {
	case s.Sending && offset <= visible.End: // the send is about to show the end, and wakes the watchers then
		endOK = true
	case offset < visible.End:
		endOK = trusted && (numbered || s.TailRead())
	default:
		recent := offset == visible.End && followed || t.stats.SoleWriter || asked.Sub(endAt) < endTTL
		endOK = trusted && numbered && recent
	}
	return visible, startOK, endOK, nil
}

// CountedAt returns the time for the Freshness of a caller that only counts the records from an offset on, and has
// made the poller follow the topic. For a consumer that lags, the start does not expire before the poller's
// check: a fetch counts all its partitions, and its reads check the few that it has room for.
func (t *Tracker) CountedAt(offset int64) time.Time {
	s := t.Snapshot()
	if v := t.VisibleAt(s); v.Start <= offset && offset < v.End && s.BoundsKnown() && !s.StartDoubted() && !t.stats.failed.Load() {
		return s.StartAt
	}
	return time.Now()
}

// Confirm describes the topic, if that can confirm an expired bound for less than polls cost: the one
// for a large first message, or those for many partitions. After an error, the caller polls.
func (t *Tracker) Confirm(ctx context.Context, offset int64, asked time.Time) {
	s, partitions := t.Snapshot(), len(t.stats.partitions())
	_, startOK, endOK, _ := t.Freshness(offset, asked)
	needed, confirmable := asked.Add(-endTTL), s.State() == logend.Confirmed && !endOK && !t.stats.StaleReads
	if !startOK {
		needed, confirmable = asked.Add(-s.TTL()), s.State() != logend.Lost && !s.StartAt.IsZero() && !s.StartDoubted()
	}
	large := !startOK && !startIsOld(&s.Seen, asked) && s.First.Size > int64(requestCost+partitions)*descriptionBytes
	if confirmable && (large || t.stats.misses.add(needed, partitions)) {
		t.stats.describeAfter(ctx, needed)
	}
}

// EndConfirmedWithin reports whether the end is confirmed within an age. If the ends of many partitions are not,
// it describes the topic.
func (t *Tracker) EndConfirmedWithin(ctx context.Context, age time.Duration) bool {
	s, needed := t.Snapshot(), time.Now().Add(-age)
	at, trusted := t.stats.confirmedAt(s.EndAt, s.EndDoubted())
	if at.Before(needed) && trusted && !t.stats.StaleReads && t.stats.misses.add(needed, len(t.stats.partitions())) {
		ctx, cancel := context.WithTimeout(ctx, maxSendDelay)
		defer cancel()
		t.stats.describeAfter(ctx, needed)
	}
	return !t.EndConfirmedAt(t.Snapshot()).Before(needed)
}

// StartDoubted reports whether the start has been doubted since a time, and its poll is due.
func (t *Tracker) StartDoubted(since time.Time) bool {
	s := t.Snapshot()
	return !s.StartDoubtedAt().Before(since) && s.Expired(since)
}

// startIsOld reports whether statistics have stood in for a poll of the start for long enough. That
// takes longer if its message is large, so that the traffic does not depend on the size.
func startIsOld(s *logstart.Seen, now time.Time) bool {
	return now.Sub(s.StartAt) >= sweepAge*time.Duration(1+s.First.Size/sweepBytes)
}
