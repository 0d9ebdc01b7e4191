package watchdog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/health/problem"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var (
	orders     = backend.Topic{Name: "orders", ID: uuid.New(), Partitions: 2}
	partition  = backend.Partition{Topic: orders.ID, Index: 1}
	errStrange = errors.New("strange")
	errOther   = errors.New("other")
)

// fault decides the result of a call. offset is that of a read, and dry is set for a dry run.
type fault func(ctx context.Context, offset int64, dry bool) error

func failing(err error) fault { return func(context.Context, int64, bool) error { return err } }

// taking makes each call take a time.
func taking(d time.Duration) fault {
	return func(ctx context.Context, _ int64, _ bool) error {
		select {
		case <-time.After(d):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// store has the topic orders, and stores nothing.
type store struct {
	backend.Backend
	fault     atomic.Pointer[fault]
	outages   atomic.Pointer[[]problem.Outage]
	unhealthy atomic.Bool
	deleted   atomic.Bool
	end       atomic.Int64 // the log end offset
}

func (s *store) call(ctx context.Context, offset int64, dry bool) error {
	if f := s.fault.Load(); f != nil {
		return (*f)(ctx, offset, dry)
	}
	return nil
}

func (s *store) Append(ctx context.Context, batches []backend.Append) []backend.Appended {
	dry := batches[0].Batch.Transactional() && batches[0].Guard == backend.Guard{}
	err := s.call(ctx, 0, dry)
	if err == nil && dry {
		err = backend.ErrInvalidTxnState
	}
	return []backend.Appended{{Err: err}}
}

func (s *store) Read(ctx context.Context, r backend.Read) ([]byte, backend.Bounds, error) {
	return make([]byte, r.MaxBytes), backend.Bounds{End: s.end.Load()}, s.call(ctx, r.Offset, false)
}

func (s *store) Healthy(context.Context) error {
	return map[bool]error{true: backend.ErrUnavailable}[s.unhealthy.Load()]
}

func (*store) Transactional() bool { return true }

func (s *store) KnownTopics() []backend.Topic {
	if s.deleted.Load() {
		return nil
	}
	return []backend.Topic{orders}
}

func (s *store) Outages() []problem.Outage {
	if outages := s.outages.Load(); outages != nil {
		return *outages
	}
	return nil
}

type scene struct {
	*watched
	t     *testing.T
	inner *store
}

func bare(s *store) backend.Backend { return s }

func run(t *testing.T, name string, test func(scene)) { runAround(t, name, false, bare, test) }

func runDecorated(t *testing.T, name string, test func(scene)) { runAround(t, name, true, bare, test) }

func runAround(t *testing.T, name string, decorated bool, wrap func(*store) backend.Backend, test func(scene)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			inner := new(store)
			outer := wrap(inner)
			others, _ := outer.(*cluster)
			w := newWatchdog(outer, decorated, 7, others.ask)
			w.start()
			defer w.tasks.Stop()
			time.Sleep(time.Second / 2)
			test(scene{newWatched(outer, w), t, inner})
		})
	})
}

func (s scene) inject(f fault) { s.inner.fault.Store(&f) }
func (s scene) heal()          { s.inner.fault.Store(nil) }

func (s scene) write(timeout time.Duration) {
	ctx, cancel := context.WithTimeout(s.t.Context(), timeout)
	defer cancel()
	s.Append(ctx, []backend.Append{{Partition: partition}})
}

func (s scene) read(offset int64) {
	_, _, _ = s.Read(s.t.Context(), backend.Read{Partition: partition, Offset: offset})
}

// repeat is a client that tries every second.
func repeat(length time.Duration, try func()) {
	for end := time.Now().Add(length); time.Now().Before(end); time.Sleep(time.Second) {
		try()
	}
}

func (s scene) writeFor(length time.Duration) { repeat(length, func() { s.write(time.Minute) }) }

func (s scene) expect(want ...string) {
	s.t.Helper()
	var listed []string
	for _, p := range s.Problems(s.t.Context()) {
		listed = append(listed, p.Subject()+": "+p.Message)
	}
	require.Equal(s.t, want, listed)
}

func TestFailingWrites(t *testing.T) {
	const strange = "orders/1: its writes keep failing: strange"
	run(t, "a success ends the problem", func(s scene) {
		began := time.Now()
		s.inject(failing(errStrange))
		s.writeFor(29 * time.Second)
		s.expect()
		s.writeFor(3 * time.Second)
		s.expect(strange)
		require.WithinDuration(s.t, began, s.Problems(s.t.Context())[0].Since, time.Second)
		s.heal()
		s.write(time.Second)
		s.expect()
	})
	run(t, "a probe ends it, but giving up does not", func(s scene) {
		s.inject(failing(errStrange))
		s.writeFor(time.Minute)
		time.Sleep(time.Hour)
		s.expect(strange)
		s.heal()
		time.Sleep(10 * time.Second)
		s.expect()
	})
	run(t, "a blind probe does not end it", func(s scene) {
		s.inject(func(_ context.Context, _ int64, dry bool) error { return map[bool]error{false: errStrange}[dry] })
		s.writeFor(time.Minute)
		time.Sleep(time.Hour)
		s.expect(strange)
		require.Contains(s.t, s.Problems(s.t.Context())[0].Remedy, "until such a write succeeds")
		s.inject(failing(backend.ErrUnknownTopic))
		time.Sleep(10 * time.Second)
		s.expect()
	})
	run(t, "a blind probe ends it if the backend was down", func(s scene) {
		s.inject(func(_ context.Context, _ int64, dry bool) error { return map[bool]error{false: errStrange}[dry] })
		s.writeFor(20 * time.Second)
		s.inner.unhealthy.Store(true)
		s.writeFor(20 * time.Second)
		s.expect(strange)
		s.inner.unhealthy.Store(false)
		time.Sleep(30 * time.Second)
		s.expect()
	})
	run(t, "but not if the writes themselves brought it down", func(s scene) {
		s.inject(func(_ context.Context, _ int64, dry bool) error {
			return map[bool]error{false: errStrange, true: problem.ErrOnlyWritesFail}[dry]
		})
		s.writeFor(20 * time.Second)
		s.inner.unhealthy.Store(true)
		s.writeFor(20 * time.Second)
		s.inner.unhealthy.Store(false)
		time.Sleep(time.Hour)
		s.expect(strange)
	})
	run(t, "probes confirm what one client has met", func(s scene) {
		s.inject(failing(backend.ErrStorage))
		s.write(time.Second)
		time.Sleep(40 * time.Second)
		s.expect("orders/1: its writes keep failing: storage error")
	})
	run(t, "a call never returns", func(s scene) {
		release := make(chan struct{})
		s.inject(func(context.Context, int64, bool) error { <-release; return nil })
		go s.write(time.Millisecond)
		time.Sleep(40 * time.Second)
		s.expect("orders/1: its writes keep failing: the backend does not respond")
		close(release)
		synctest.Wait()
		s.expect()
	})
	run(t, "impatient clients meet a backend that hangs", func(s scene) {
		s.inject(taking(time.Hour))
		repeat(time.Minute, func() { s.write(time.Millisecond) })
		s.expect("orders/1: its writes keep failing: the backend does not respond")
	})
	run(t, "calls and probes panic", func(s scene) {
		s.inject(func(context.Context, int64, bool) error { panic("bug") })
		repeat(time.Minute, func() { require.Panics(s.t, func() { s.write(time.Second) }) })
		s.expect("orders/1: its writes keep failing: the backend has panicked")
	})
}

func TestWhatIsNoProblem(t *testing.T) {
	for name, client := range map[string]struct {
		fault   fault
		timeout time.Duration
	}{
		"a tiny timeout":      {taking(3 * time.Second), time.Millisecond},
		"a slow disk":         {taking(25 * time.Second), time.Minute},
		"a wrong sequence":    {failing(backend.ErrOutOfOrderSequence), time.Second},
		"a record too large":  {failing(fmt.Errorf("%w: 2 MB", backend.ErrTooLarge)), time.Second},
		"an unknown topic":    {failing(backend.ErrUnknownTopic), time.Second},
		"a plugin's policy":   {failing(backend.ErrTooManyTopics), time.Second},
		"a plugin's rule":     {failing(&backend.ConfigError{Name: "cleanup.policy"}), time.Second},
		"a write to a mirror": {failing(backend.ErrMirror), time.Second},
	} {
		run(t, name, func(s scene) {
			s.inject(client.fault)
			go repeat(5*time.Minute, func() { s.write(client.timeout) })
			repeat(6*time.Minute, func() { s.expect() })
		})
	}
	run(t, "failovers, between which nobody writes", func(s scene) {
		for range 5 {
			s.inject(failing(backend.ErrUnavailable))
			s.inner.unhealthy.Store(true)
			repeat(20*time.Second, func() { s.write(time.Second); s.expect() })
			s.heal()
			s.inner.unhealthy.Store(false)
			repeat(time.Minute, func() { s.expect() })
		}
		require.Empty(s.t, s.tracker.entries)
	})
	runDecorated(t, "a plugin rejects one record, and the dry run", func(s scene) {
		s.inject(failing(errStrange))
		s.write(time.Second)
		repeat(5*time.Minute, func() { s.expect() })
	})
}

func TestOneConsumerIsStuck(t *testing.T) {
	run(t, "while another reads on", func(s scene) {
		s.inject(func(_ context.Context, offset int64, _ bool) error { return map[int64]error{5: errStrange}[offset] })
		s.read(5)
		repeat(time.Minute, func() { s.read(9); s.write(time.Second) })
		s.expect("orders/1: its reads keep failing: strange")
		s.heal()
		time.Sleep(10 * time.Second)
		s.expect()
	})
}

func TestImpatientConsumerHidesNoStuckOne(t *testing.T) {
	run(t, "although its reads come first", func(s scene) {
		s.inject(func(ctx context.Context, offset int64, _ bool) error {
			return cmp.Or(ctx.Err(), map[int64]error{5: errStrange}[offset])
		})
		gone, leave := context.WithCancel(s.t.Context())
		leave()
		repeat(time.Minute, func() {
			_, _, _ = s.Read(gone, backend.Read{Partition: partition, Offset: 9})
			s.read(5)
		})
		s.expect("orders/1: its reads keep failing: strange")
	})
}

func TestOutagesOfTheBackend(t *testing.T) {
	run(t, "are listed at once, and only once", func(s scene) {
		full := problem.Cause{Kind: problem.DiskFull, Message: "is full"}
		s.inner.outages.Store(&[]problem.Outage{{Cause: full, Partition: problem.AllPartitions}})
		s.inject(failing(backend.ErrStorage))
		s.expect("orders/0, orders/1: is full")
		began := time.Now()
		s.writeFor(time.Minute)
		s.expect("orders/0, orders/1: is full")
		require.WithinDuration(s.t, began, s.Problems(s.t.Context())[0].Since, time.Second)
		registry := prometheus.NewPedanticRegistry()
		registry.MustRegister(collector{list: s})
		families, err := registry.Gather()
		require.NoError(s.t, err)
		require.Len(s.t, families[0].Metric, len(problem.Kinds))
		for _, m := range families[0].Metric {
			require.Equal(s.t, map[string]float64{"disk_full": 2}[m.Label[0].GetValue()], m.Gauge.GetValue())
		}

		s.inner.outages.Store(nil)
		s.heal()
		s.expect()
	})
	run(t, "include a health check that keeps failing", func(s scene) {
		s.inner.unhealthy.Store(true)
		time.Sleep(40 * time.Second)
		s.expect("orders/0, orders/1: is not served: backend unavailable")
	})
}

func TestWatchingAllocatesNothing(t *testing.T) {
	inner := new(store)
	b := newWatched(inner, newWatchdog(inner, false, 0, nil))
	require.Zero(t, testing.AllocsPerRun(10_000, func() { _, _, _ = b.Read(t.Context(), backend.Read{Partition: partition}) }))
}
