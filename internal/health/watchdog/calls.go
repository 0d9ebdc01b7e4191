package watchdog

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"

	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/health/cause"
	"github.com/iggykafka/gateway/internal/health/watchdog/alarm"
)

// callMonitor watches the calls of the backend.
type callMonitor struct {
	tracker   *tracker
	decorated bool
	inFlight  inFlight

	log           *zap.Logger
	limitWarnings rate.Sometimes
	stableWarning sync.Once
}

func (m *callMonitor) now() alarm.Ticks { return m.tracker.now.Load() }

// watch runs a call of the backend, and observes its result, even if it panics. Meanwhile the call is registered as in
// flight, so that recordOverdue finds it if it hangs.
func (m *callMonitor) watch(ctx context.Context, c *call, run func() error) {
	c.began = m.now()
	shard, slot := m.inFlight.add(c)
	err := errPanicked
	defer func() {
		shard.remove(slot)
		m.observe(ctx, c, err)
	}()
	err = run()
}

// result is watch for a call with one result.
func result[T any](ctx context.Context, m *callMonitor, c *call, run func() (T, error)) (value T, err error) {
	m.watch(ctx, c, func() error {
		value, err = run()
		return err
	})
	return value, err
}

// lookedUp observes the error of a lookup, and returns it. Lookups are too frequent and too short to be registered as
// in flight, and their successes are not recorded either. So a lookup that hangs is noticed only when its client
// leaves, and its alarm is ended by a probe.
func (m *callMonitor) lookedUp(ctx context.Context, s subject, began alarm.Ticks, err error) error {
	if err != nil {
		m.observe(ctx, &call{subject: s, began: began}, err)
	}
	return err
}

// observe takes the result of a call, and notes an error as the cause of its request's code.
func (m *callMonitor) observe(ctx context.Context, c *call, err error) {
	if err == nil {
		m.tracker.succeeded(c)
		return
	}
	v, err := judgeCall(ctx, err, m.now()-c.began, m.decorated)
	switch {
	case cause.IsSharedLimit(err): // its client gets only a code, which blames the size of the request
		cause.Note(ctx, err)
		m.limitWarnings.Do(func() {
			m.log.Warn("the store refuses a write, because a limit that all clients share is reached", zap.Error(err))
		})
	case v == failed:
		cause.Note(ctx, err)
	case v == unexplained, errors.Is(err, backend.ErrMirror): // a probe judges an unexplained error; a mirror refuses on purpose
		cause.Note(ctx, cause.ByClient(err))
	}
	if v != refused {
		m.tracker.record(c, v, err)
	}
}

// recordOverdue records the calls that have not returned in time.
func (m *callMonitor) recordOverdue(now alarm.Ticks) {
	for _, c := range m.inFlight.begunBy(now - overdue - 1) { // a tick may have followed a call at once
		m.tracker.record(&c, failed, errOverdue)
	}
}

// inFlight has the calls that have not returned. It is sharded, and allocates nothing once it has
// grown, because every Produce and Fetch passes through it.
type inFlight [32]shard

type shard struct {
	mu    sync.Mutex
	slots []call // the zero call marks a free one
	free  []int
	_     [72]byte // keeps the next shard out of this one's cache lines
}

// add registers a call until remove is called on the shard.
func (f *inFlight) add(c *call) (_ *shard, slot int) {
	s := &f[rand.N(len(f))] // #nosec G404 -- it only spreads the load
	s.mu.Lock()
	if last := len(s.free) - 1; last >= 0 {
		slot, s.free = s.free[last], s.free[:last]
		s.slots[slot] = *c
	} else {
		slot, s.slots = len(s.slots), append(s.slots, *c)
	}
	s.mu.Unlock()
	return s, slot
}

func (s *shard) remove(slot int) {
	s.mu.Lock()
	s.slots[slot], s.free = call{}, append(s.free, slot)
	s.mu.Unlock()
}

// begunBy returns the calls that began at a time or earlier, with one for each batch of an append.
func (f *inFlight) begunBy(t alarm.Ticks) (calls []call) {
	for i := range f {
		f[i].mu.Lock()
		for _, c := range f[i].slots {
			switch {
			case c.op == 0 || c.began > t:
			case c.op == opAppend:
				for j := range c.batches {
					calls = append(calls, call{subject: subject{op: opAppend, partition: c.batches[j].Partition}, began: c.began})
				}
			default:
				calls = append(calls, c)
			}
		}
		f[i].mu.Unlock()
	}
	return calls
}
