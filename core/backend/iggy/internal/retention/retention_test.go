package retention

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

type stored struct {
	Message
	Appended int64
}

// rig is an enforcer with one partition, and that partition's Log.
type rig struct {
	*testing.T
	enforcer *Enforcer
	limits   Limits
	now      int64

	messages      []stored // by offset
	stored, start int64
	loading       bool // the server reports zeros for the partition
	requests      int
	read          int64
	fail          func() bool
}

func newRig(t *testing.T, limits Limits) *rig {
	r := &rig{T: t, limits: limits, now: 1 << 40, fail: func() bool { return false }}
	r.restart()
	return r
}

func (r *rig) restart() {
	r.enforcer = New(func() time.Time { return time.UnixMilli(r.now) }, zap.NewNop())
}

func (r *rig) end() int64 { return int64(len(r.messages)) }

func (r *rig) send(count int, size int64) {
	for range count {
		r.messages = append(r.messages, stored{Message{Offset: r.end(), Size: size}, r.now})
	}
}

func (r *rig) bytesFrom(offset int64) (n int64) {
	for _, m := range r.messages[offset:] {
		n += m.Size
	}
	return n
}

// rounds runs some rounds, each after the interval.
func (r *rig) rounds(n int) {
	for range n {
		r.now += Interval.Milliseconds()
		usage := Usage{End: r.end(), Messages: r.end() - r.stored, Bytes: r.bytesFrom(r.stored)}
		r.enforcer.Round(r.Context(), []Topic{{
			Limits: r.limits, Messages: usage.Messages, Bytes: usage.Bytes, Partitions: []Log{r},
			Usage: func(context.Context) ([]Usage, error) {
				if r.loading {
					return []Usage{{}}, nil
				}
				return []Usage{usage}, r.request()
			},
		}})
	}
}

func (r *rig) request() error {
	if r.requests++; r.fail() {
		return errors.New("injected failure")
	}
	return nil
}

func (r *rig) Bounds(context.Context) (backend.Bounds, error) {
	return backend.Bounds{Start: max(r.start, r.stored), End: r.end()}, r.request()
}

func (r *rig) Scan(_ context.Context, from, to int64, visit func(Message) bool) error {
	if err := r.request(); err != nil {
		return err
	}
	for _, m := range r.messages[from:to] {
		if r.read += m.Size; !visit(m.Message) {
			break
		}
	}
	return nil
}

func (r *rig) FirstAppended(_ context.Context, from, to int64) (int64, bool, error) {
	if from >= to {
		return 0, false, nil
	}
	return r.messages[from].Appended, true, r.request()
}

func (r *rig) AppendedSince(_ context.Context, ms int64) (int64, error) {
	for _, m := range r.messages {
		if m.Appended >= ms {
			return m.Offset, r.request()
		}
	}
	return r.end(), r.request()
}

func (r *rig) KnownStart() int64 { return max(r.start, r.stored) }

func (r *rig) NotBefore() (int64, bool) { return 0, false }

func (r *rig) Evicted(context.Context, int64) {}

func (r *rig) DeleteBefore(_ context.Context, offset int64) error {
	err := r.request()
	if err == nil {
		r.start = max(r.start, offset)
	}
	return err
}

func TestRecordsExpireOneByOne(t *testing.T) {
	r := newRig(t, Limits{Ms: 10_000, Bytes: -1})
	r.send(5, 10)
	r.rounds(2)
	r.send(3, 10)
	r.rounds(3)
	require.Zero(t, r.start, "exactly as old as the limit")
	r.rounds(1)
	require.EqualValues(t, 5, r.start)
	r.rounds(2)
	require.EqualValues(t, 8, r.start)

	r.send(1, 10) // to an empty log, perhaps by a native client
	r.rounds(6)
	require.EqualValues(t, 9, r.start)
}

const week = 7 * 24 * time.Hour

// newExpiring returns a log with a record for each round of three hours. The first has just expired.
func newExpiring(t *testing.T, retention time.Duration) *rig {
	r := newRig(t, Limits{Ms: retention.Milliseconds(), Bytes: 1 << 30})
	began := r.now
	for range 3 * time.Hour / Interval {
		r.send(1, 10)
		r.now += Interval.Milliseconds()
	}
	r.now = began + r.limits.Ms
	r.rounds(1)
	require.EqualValues(t, 1, r.start, "the first move does not wait")
	return r
}

func TestStartRestsAfterRecordsHaveExpired(t *testing.T) {
	for retention, longest := range map[time.Duration]time.Duration{24 * time.Hour: 864 * time.Second, 52 * week: 2 * time.Hour} {
		r := newExpiring(t, retention)
		r.requests = 0
		r.rounds(int(longest/2/Interval) - 1)
		require.Zero(t, r.requests)
		r.rounds(int(longest/2/Interval) + 1)
		require.Greater(t, r.start, int64(1))
	}
}

func TestRestsVary(t *testing.T) {
	ends := map[int64]bool{}
	for range 100 {
		ends[newRest(0, week.Milliseconds()).until/Interval.Milliseconds()] = true
	}
	require.Greater(t, len(ends), 50)
	require.False(t, newRest(5, 0).lasts(5))
}

func TestRestDelaysNothingButExpiry(t *testing.T) {
	for name, event := range map[string]func(*rig){
		"a restart":            (*rig).restart,
		"a changed limit":      func(r *rig) { r.limits.Ms-- },
		"retention.bytes":      func(r *rig) { r.send(2, r.limits.Bytes) },
		"a start that returns": func(r *rig) { r.start = 0 },
	} {
		t.Run(name, func(t *testing.T) {
			r := newExpiring(t, week)
			r.rounds(5)
			require.EqualValues(t, 1, r.start)
			event(r)
			r.rounds(2)
			require.Greater(t, r.start, int64(5))
		})
	}
}

func TestRecordsThatReturnAreJudgedByTheirAge(t *testing.T) {
	for name, missing := range map[string]int64{"some": 7, "all": 8} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, Limits{Ms: 60_000, Bytes: -1})
			r.send(5, 10)
			r.now += 61_000
			r.send(3, 10)
			r.stored = 7 // a node has deleted five expired records, and lost two
			r.rounds(1)
			r.stored = missing
			r.rounds(1)
			require.Zero(t, r.start)

			r.stored = 0 // another node leads
			r.rounds(1)
			require.EqualValues(t, 5, r.start)
		})
	}
}

func TestIdlePartitionCostsNoRequests(t *testing.T) {
	for _, limits := range []Limits{{Ms: 1, Bytes: -1}, {Ms: 1 << 30, Bytes: 100}, {Ms: 1<<63 - 1, Bytes: 1<<63 - 1}} {
		r := newRig(t, limits)
		r.send(100, 10)
		r.rounds(3)
		r.requests = 0
		r.rounds(100)
		require.Zero(t, r.requests, "%+v", limits)
	}
}

func TestChangedLimitsApplyToIdlePartition(t *testing.T) {
	r := newRig(t, Limits{Ms: 1 << 30, Bytes: -1})
	r.send(100, 10)
	r.rounds(2)
	r.limits.Bytes = 95
	r.rounds(2)
	require.EqualValues(t, 90, r.start)
	r.limits.Bytes = 0
	r.rounds(1)
	require.EqualValues(t, 100, r.start)
}

func TestPartitionThatIsStillLoading(t *testing.T) {
	r := newRig(t, Limits{Ms: 1, Bytes: -1})
	r.send(1, 10)
	r.loading = true
	r.rounds(2)
	r.loading = false
	r.rounds(1)
	require.EqualValues(t, 1, r.start)
}

func TestSizesAreNotEstimated(t *testing.T) {
	r := newRig(t, Limits{Ms: -1, Bytes: 10_000})
	r.send(100, 1<<20)
	r.send(2000, 10)
	r.rounds(2)
	require.InDelta(t, 10_300, r.bytesFrom(r.start), 325)
}

func TestBusyPartitionIsNotRead(t *testing.T) {
	r := newRig(t, Limits{Ms: -1, Bytes: 100_000})
	for range 500 {
		r.send(10, 100)
		r.rounds(1)
	}
	require.Zero(t, r.read)
	require.InDelta(t, 103_000, r.bytesFrom(r.start), 3500)
}

func TestLargeLogIsMeasuredOverSeveralRounds(t *testing.T) {
	r := newRig(t, Limits{Ms: -1, Bytes: 3 * roundScanBytes})
	r.send(8000, 100<<10)
	r.rounds(2)
	require.Less(t, r.read, int64(roundScanBytes+4*windowBytes))
	r.rounds(3)
	require.InEpsilon(t, r.limits.Bytes, r.bytesFrom(r.start), 1.0/precision)
}

// TestModel checks that nothing within the limits is ever hidden, and that everything
// beyond them is hidden 10 s after the last append.
func TestModel(t *testing.T) {
	for seed := range uint64(100) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			r := newRig(t, Limits{Ms: []int64{-1, 0, 30_000}[seed%3], Bytes: []int64{-1, 1, 3000, 50_000}[seed%4]})
			r.fail = func() bool { return random.IntN(20) == 0 }
			for range 200 {
				switch n := random.IntN(20); {
				case n < 9:
					r.send(1+random.IntN(30), 1<<random.IntN(11))
				case n < 18:
					before := r.start
					r.rounds(1)
					if r.start > before {
						expired := r.limits.Ms >= 0 && r.now-r.messages[r.start-1].Appended > r.limits.Ms
						require.True(t, expired || r.limits.Bytes >= 0 && r.bytesFrom(r.start) >= r.limits.Bytes, "start %d", r.start)
					}
				case n < 19:
					r.stored += random.Int64N(max(r.start-r.stored, 0) + 1) // the server's cleaner
				default:
					r.restart()
				}
			}
			r.fail = func() bool { return false }
			r.rounds(int(10*time.Second/Interval) - 1)
			if r.start == r.end() {
				return
			}
			if r.limits.Ms >= 0 {
				require.LessOrEqual(t, r.now-r.messages[r.start].Appended, r.limits.Ms)
			}
			if r.limits.Bytes >= 0 {
				require.LessOrEqual(t, r.bytesFrom(r.start+1), r.limits.Bytes+r.limits.Bytes/precision)
			}
		})
	}
}
