// Package downtime measures how long a service has not served, so that timeouts can leave that out.
package downtime

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/iggykafka/gateway/internal/util/backoff"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// interval is the time between two samples.
const interval = 250 * time.Millisecond

// Meter adds up the time in which a service was unavailable, or the whole process was frozen.
type Meter struct {
	serving func() bool
	tasks   *tasks.Group
	last    atomic.Pointer[sample] // nil until Start
}

type sample struct {
	at    time.Time
	total time.Duration
}

// New returns a meter that calls serving a few times a second. serving must not block.
func New(serving func() bool) *Meter { return &Meter{serving: serving, tasks: tasks.New()} }

// Start begins to measure.
func (m *Meter) Start() {
	m.last.Store(&sample{at: time.Now()})
	m.tasks.Go(func(ctx context.Context) {
		for backoff.Sleep(ctx, interval) == nil {
			if m.serving() {
				m.record(0)
			} else {
				m.record(interval)
			}
		}
	})
}

// Stop ends the measurement.
func (m *Meter) Stop() { m.tasks.Stop() }

// Total returns the downtime so far. It rises in steps, so a timer that is postponed by it fires
// only a few times a second.
func (m *Meter) Total() time.Duration {
	last := m.last.Load()
	switch {
	case last == nil:
		return 0
	case time.Since(last.at) > 2*interval:
		// The process has just resumed, and the caller's timer fired before the meter's.
		return m.record(0)
	}
	return last.total
}

// record stores a sample that adds down to the total, and returns the new total. If the sample comes more than a whole
// interval late, the process was frozen, so the delay counts as downtime too.
func (m *Meter) record(down time.Duration) time.Duration {
	for {
		last := m.last.Load()
		next := &sample{time.Now(), last.total + down}
		if late := next.at.Sub(last.at) - interval; late > interval {
			next.total += late
		}
		if m.last.CompareAndSwap(last, next) {
			return next.total
		}
	}
}
