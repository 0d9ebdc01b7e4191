package lease

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

const (
	// RenewalsPerGrace is how often a holder asks for a confirmation within its grace.
	RenewalsPerGrace = 3
	// awaitedGraces is how long, after the last confirmation, callers wait for the next one. That
	// covers the two slow writes that it takes to store a longer grace.
	awaitedGraces = 6
	// minGrace keeps renewals from becoming a load.
	minGrace = 500 * time.Millisecond
)

// ErrUnconfirmed is the error of a lease that may have a successor.
var ErrUnconfirmed = fmt.Errorf("%w: the gateway cannot confirm its lease", backend.ErrUnavailable)

// Grace returns the grace of all leases for a value of iggy.lease_time.
func Grace(leaseTime time.Duration) time.Duration { return min(max(leaseTime/8, minGrace), leaseTime) }

// Usable returns the part of a time that a holder uses. It leaves a tenth, because clocks run at
// different rates.
func Usable(d time.Duration) time.Duration { return d - d/10 }

// Lease is safe for concurrent use.
type Lease struct {
	duration, usual    time.Duration
	grace              atomic.Int64
	granted, confirmed moment
	advanced           tasks.Signal
}

// New returns a lease that has not been granted.
func New(duration, grace time.Duration) *Lease {
	l := &Lease{duration: duration, usual: grace}
	l.grace.Store(int64(grace))
	return l
}

// Proposing is called before a grace is sent to the journal. A shorter one applies at once, because
// a standby may read it before the holder learns that it is stored.
func (l *Lease) Proposing(grace time.Duration) { l.grace.Store(int64(min(grace, l.graceInUse()))) }

// Stored is called when the journal's last record is the holder's own, and the journal has that grace.
// One goroutine calls Proposing and Stored.
func (l *Lease) Stored(grace time.Duration) { l.grace.Store(int64(grace)) }

// Doubt is called, by the same goroutine, after any sign that the server has restarted. It may have lost
// the record with a longer grace, so the usual one applies until Stored is called again.
func (l *Lease) Doubt() { l.Proposing(l.usual) }

func (l *Lease) graceInUse() time.Duration { return time.Duration(l.grace.Load()) }

// Grant records a grant, which is a confirmation too. requested is a time before its request.
func (l *Lease) Grant(requested time.Time) {
	l.granted.advance(requested)
	l.Confirm(requested)
}

// Confirm records that no successor had begun to take over at some moment after a time.
func (l *Lease) Confirm(at time.Time) {
	l.confirmed.advance(at)
	l.advanced.Notify()
}

// Granted returns the argument of the latest Grant, or the zero time.
func (l *Lease) Granted() time.Time { return l.granted.load() }

// GrantedWithin reports whether the latest grant is younger than d.
func (l *Lease) GrantedWithin(d time.Duration) bool { return l.granted.within(d, time.Now()) }

// Lasts reports whether the lease has been granted and has not run out.
func (l *Lease) Lasts() bool { return l.GrantedWithin(Usable(l.duration)) }

// Confirmed reports whether the latest confirmation is within the grace.
func (l *Lease) Confirmed() bool { return l.confirmedAt(time.Now()) }

func (l *Lease) confirmedAt(now time.Time) bool {
	return l.confirmed.within(Usable(l.graceInUse()), now)
}

// Awaitable reports whether Await would succeed or wait.
func (l *Lease) Awaitable() bool { return l.confirmed.within(awaitedGraces*l.graceInUse(), time.Now()) }

// Await returns nil if no successor had taken over at some moment of the call. Beyond the grace it
// waits for a confirmation, until ctx ends, ended is closed, or none has come for a while.
func (l *Lease) Await(ctx context.Context, ended <-chan struct{}) error {
	if l.Confirmed() {
		return nil
	}
	backend.Waiting(ctx)
	for called := time.Now(); ; {
		advanced, last := l.advanced.Next(), l.confirmed.load()
		if l.Confirmed() || last.After(called) {
			return nil
		}
		select {
		case <-advanced:
			continue
		case <-time.After(time.Until(last.Add(awaitedGraces * l.graceInUse()))):
		case <-ended:
		case <-ctx.Done():
		}
		return ErrUnconfirmed
	}
}

// moment is a time that only advances.
type moment struct{ at atomic.Pointer[time.Time] }

func (m *moment) load() time.Time {
	if at := m.at.Load(); at != nil {
		return *at
	}
	return time.Time{}
}

func (m *moment) advance(to time.Time) {
	for {
		if last := m.at.Load(); last != nil && !to.After(*last) || m.at.CompareAndSwap(last, &to) {
			return
		}
	}
}

func (m *moment) within(d time.Duration, now time.Time) bool { return Within(m.load(), d, now) }

// Within reports whether less than d has passed since a time. It uses both clocks: the monotonic one
// stops while the machine sleeps, and the wall clock can be set back.
func Within(since time.Time, d time.Duration, now time.Time) bool {
	return now.Sub(since) < d && now.Round(0).Sub(since.Round(0)) < d
}
