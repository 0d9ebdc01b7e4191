package bounds

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/logend"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// Some servers announce new messages: they hold a poll of a topic until one of its partitions grows. That only wakes
// readers sooner. The poller's checks still find whatever is not announced, but are rarer while such polls cover all
// followed partitions of a stream.
//
// The gateway's own messages end such a poll too, and a new poll after each would double its requests. So where only
// the gateway writes, a busy partition is left out of the poll, and any other own message is followed by a pause.
// Where a native client has recently written too, the gateway spends those requests.

const (
	// A partition is busy if its last two sends have begun within busyWindow.
	busyWindow = 200 * time.Millisecond
	// A partition counts as shared with native clients for sharedFor after a native message.
	sharedFor = time.Minute
	// maxEagerPartitions is the most partitions for which a poll is cheap enough to follow each own message.
	maxEagerPartitions = 100
	// awaitedInterval is the time between two checks while waiting polls cover a stream. It is below a second, after which
	// a send would first poll for an unconfirmed end.
	awaitedInterval = 500 * time.Millisecond
)

// recentWrites has the times of a partition's latest writes.
type recentWrites struct {
	sentAt, sentBeforeAt time.Time
	nativeAt             time.Time
}

func (w *recentWrites) noteSend(now time.Time) { w.sentBeforeAt, w.sentAt = w.sentAt, now }

func (w recentWrites) busy(now time.Time) bool { return now.Sub(w.sentBeforeAt) < busyWindow }

func (w recentWrites) shared(now time.Time) bool { return now.Sub(w.nativeAt) < sharedFor }

// watchArrivals lets the server announce a topic's native messages, if it can.
func (o *Poller) watchArrivals(t *Stats) (stop func()) {
	if o.SoleWriter {
		return func() {}
	}
	watching, stop := context.WithCancel(context.Background())
	o.Tasks.Go(func(ctx context.Context) {
		defer context.AfterFunc(ctx, stop)()
		o.Arrivals.Watch(watching, t.At, t)
	})
	return stop
}

// Ends implements driver.Watcher. It includes the partitions that nobody waits for at this
// moment, because a consumer has no watcher between two fetches.
func (t *Stats) Ends() map[uint32]uint64 {
	now := time.Now()
	ends := make(map[uint32]uint64, len(t.partitions()))
	for _, p := range t.partitions() {
		if end, ok := p.awaitedEnd(now); ok {
			ends[p.who.Index] = uint64(end)
		}
	}
	return ends
}

// Arrived implements driver.Watcher. It doubts the end, so that the next reader polls for it.
func (t *Stats) Arrived(partition uint32, end uint64) bool {
	now, partitions := time.Now(), t.partitions()
	i, ok := search(partitions, int64(partition))
	if !ok || end > math.MaxInt64 {
		return false
	}
	if partitions[i].announce(message.Position(end), now) {
		return true
	}
	return len(partitions) <= maxEagerPartitions && slices.ContainsFunc(partitions, func(p *Tracker) bool { return p.shared(now) })
}

// Awaited implements driver.Watcher.
func (t *Stats) Awaited(delta int) { t.awaited.Add(int64(delta)) }

// covered reports whether the server would announce any message of the topic.
func (t *Stats) covered() bool { return t.awaited.Load() >= int64(len(t.partitions())) }

// needsCheck is false for a covered topic whose last check is recent.
func (t *Stats) needsCheck(now time.Time) bool {
	checkedAt := t.checkedAt.Load()
	recent := t.current.Load() && checkedAt != nil && now.Sub(*checkedAt) < awaitedInterval
	return !recent || !t.covered()
}

// awaitedEnd returns the position at which to wait for a message, or false if the partition is left out.
func (t *Tracker) awaitedEnd(now time.Time) (message.Position, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.end.End, t.end.EndKnown() && (!t.writes.busy(now) || t.writes.shared(now))
}

func (t *Tracker) shared(now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.writes.shared(now)
}

// announce handles the server's announcement that the log has reached end. If that is a native client's write, it
// doubts the known end, wakes the watchers, and returns true.
func (t *Tracker) announce(end message.Position, now time.Time) (native bool) {
	return t.step(func() logend.Actions {
		todo := t.end.Announce(end, now)
		if todo.Wake {
			t.writes.nativeAt = now
		}
		return todo
	}).Wake
}
