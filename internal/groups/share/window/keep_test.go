package window

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// queue is a window with the default rules, over a log that has a record at each offset.
type queue struct {
	*Window
	t   *testing.T
	cfg Config
	now time.Time
}

func newQueue(t *testing.T) *queue {
	return &queue{New(0), t, Config{LockDuration: time.Minute, DeliveryLimit: 2, MaxLocks: 4, Keep: true}, time.Unix(0, 0)}
}

// take acquires one record, and returns its offset or -1.
func (q *queue) take(member string) int64 {
	c := Claim{Config: q.cfg, Member: member, Now: q.now, Records: 1, Exact: true}
	offset, ok := q.Next(&c)
	if !ok {
		return -1
	}
	require.True(q.t, q.Acquire(&c, Batch{Range{offset, offset}, []Range{{offset, offset}}}))
	return offset
}

func (q *queue) ack(member string, offset int64, kind AckType) error {
	return q.Acknowledge(q.cfg, member, q.now, []Ack{{Range{offset, offset}, kind}})
}

func (q *queue) run(offset int64, results ...AckType) {
	q.t.Helper()
	for _, result := range results {
		require.Equal(q.t, offset, q.take("a"))
		require.NoError(q.t, q.ack("a", offset, result))
	}
}

func (q *queue) wait(d time.Duration) {
	q.now = q.now.Add(d)
	q.Expire(q.cfg, q.now)
}

func TestThePauseOfAKeptRecordDoublesUpToAnHour(t *testing.T) {
	q := newQueue(t)
	q.cfg.MaxLocks = 1
	q.run(0, Release)
	for _, seconds := range []time.Duration{30, 60, 120, 240, 480, 960, 1920, 3600, 3600} {
		q.run(0, Release)
		q.wait(seconds*time.Second - 1)
		require.EqualValues(t, -1, q.take("a"))
		q.wait(1)
	}
	require.EqualValues(t, 1, q.Kept(q.cfg))
	q.run(0, Accept)
	require.Equal(t, []Failure{{Range{0, 0}, Kept}}, q.TakeFailures())
	require.Zero(t, q.Kept(q.cfg))
}

func TestKeptRecordsCrowdOthersOutOnlyWhileSomeSucceed(t *testing.T) {
	outage := newQueue(t)
	for offset := range int64(4) {
		outage.run(offset, Release, Release)
	}
	require.EqualValues(t, 4, outage.Kept(outage.cfg))

	q := newQueue(t)
	q.run(0, Release, Release)
	q.run(1, Release, Release)
	q.run(2, Accept)
	q.run(3, Release, Release)
	require.Equal(t, Failure{Range{3, 3}, CrowdedOut}, q.TakeFailures()[2])
	require.EqualValues(t, 2, q.Kept(q.cfg))
}

func TestAnOutageDropsOnlyAFewRecordsFromACrowdedWindow(t *testing.T) {
	q := newQueue(t)
	q.cfg.MaxLocks = 2
	q.run(0, Release, Release)
	const outageBegins = 100
	for offset := int64(1); offset < outageBegins; offset++ {
		q.run(offset, Accept)
	}
	for i := range int64(maxSuccesses + 1) {
		q.run(outageBegins+i, Release, Release)
	}
	require.EqualValues(t, 2, q.Kept(q.cfg))
	require.EqualValues(t, -1, q.take("a"), "the other records wait in the log")
}

func TestOnlyARecordThatIsNeverAcknowledgedIsDropped(t *testing.T) {
	q := newQueue(t)
	q.run(0, Release)
	for _, fate := range []Fate{Kept, Exhausted} {
		require.Zero(t, q.take("a"))
		q.wait(time.Minute)
		require.Equal(t, []Failure{{Range{0, 0}, fate}}, q.TakeFailures())
		q.wait(firstPause)
	}
}

func TestNewRecordsGetATurnBetweenSlowRetries(t *testing.T) {
	q := newQueue(t)
	q.run(0, Release, Release)
	q.run(1, Release, Release)
	q.wait(firstPause)
	require.Zero(t, q.take("a"))
	q.wait(5 * time.Second)
	require.NoError(t, q.ack("a", 0, Release))
	q.run(2, Accept)
	q.wait(5 * time.Second)
	q.run(1, Accept)
}

func TestALateAcceptIsHonoured(t *testing.T) {
	q := newQueue(t)
	require.Zero(t, q.take("slow"))
	q.wait(time.Minute)
	require.Zero(t, q.take("b"))
	require.ErrorIs(t, q.ack("another member", 0, Accept), ErrNotOwner)
	require.NoError(t, q.ack("slow", 0, Accept))
	require.NoError(t, q.ack("b", 0, Release))
	require.Equal(t, "start 1", q.String())
}
