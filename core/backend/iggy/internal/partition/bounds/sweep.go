package bounds

import (
	"context"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logstart"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// A "sweep" finds the changes that the statistics conceal, such as a write and a deletion of equal size. It takes a few
// partitions in turn, and doubts their bounds that have not been polled for long.
//
// A doubt would wake a waiting consumer, and a Fetch without a session would then count all its partitions again. So
// where a consumer waits, the sweep polls the bound itself. The poll wakes the consumer only if it finds a change.

const (
	// Each sweep of a topic looks at one partition, plus one for every sweepShare that the topic has, up to maxSwept.
	sweepShare = 200
	maxSwept   = 10
	// A sweep doubts a bound whose last poll is at least sweepAge old. A poll for the start returns the whole first
	// message, so the start may be older by another sweepAge for each sweepBytes of that message (startIsOld).
	sweepAge   = 10 * logstart.MinTTL
	sweepBytes = 1 << 10
)

// Log polls the bounds of a partition, and reports them to its Tracker.
type Log interface {
	PollStartAndEnd(context.Context) (Extent, error)
	RefreshEnd(context.Context) (message.Position, error)
}

// sweep makes the next check request the topic statistics, and doubts the old bounds of the next few partitions. It
// returns the partitions that the caller has to renew instead.
func (t *Stats) sweep(now time.Time) (awaited []*Tracker) {
	if !t.covered() { // otherwise every write is announced, so none can conceal a deletion in the topic's totals
		t.statsDue = true
	}
	partitions := t.partitions()
	for range min(1+len(partitions)/sweepShare, maxSwept, len(partitions)) {
		t.sweptTo = (t.sweptTo + 1) % len(partitions)
		p := partitions[t.sweptTo]
		s := p.Snapshot()
		settled := s.BoundsKnown() && s.State() == logend.Confirmed && !s.StartDoubted()
		if settled && p.Watchers.Len() > 0 {
			awaited = append(awaited, p)
		} else {
			p.doubtIfOld(now)
		}
	}
	return awaited
}

// doubtIfOld doubts a bound that has not been polled for a long time, so that the next reader polls it.
func (t *Tracker) doubtIfOld(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case startIsOld(&t.start, now):
		t.start.Doubt(now)
	case endIsOld(&t.end, now):
		t.end.Doubt(now)
	}
}

// renewIfOld polls such a bound. If it is still old afterwards, as after an error, the readers have to poll it.
func (t *Tracker) renewIfOld(ctx context.Context) {
	ctx = driver.WithCause(ctx, driver.CauseBounds)
	now, s := time.Now(), t.Snapshot()
	var err error
	switch {
	case startIsOld(&s.Seen, now):
		_, err = t.Log.PollStartAndEnd(ctx)
	case endIsOld(&s.Machine, now):
		_, err = t.Log.RefreshEnd(ctx)
	}
	t.doubtIfOld(now)
	if err != nil {
		t.Watchers.Wake()
	}
}

func endIsOld(m *logend.Machine, now time.Time) bool { return now.Sub(m.EndAt) >= sweepAge }
