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
	// awaitedGraces is how many graces after the last confirmation callers still wait for the next one. That is long
	// enough for the two slow writes that it takes to store a longer grace.
	awaitedGraces = 6
	// minGrace is the shortest grace. With a shorter one, the frequent renewals would become a load.
	minGrace = 500 * time.Millisecond
)

// ErrUnconfirmed means that the lease has no recent confirmation, so another gateway may have taken over.
var ErrUnconfirmed = fmt.Errorf("%w: the gateway cannot confirm its lease", backend.ErrUnavailable)

// Grace returns the usual grace of both kinds of lease, for a value of iggy.lease_time.
func Grace(leaseTime time.Duration) time.Duration { return min(max(leaseTime/8, minGrace), leaseTime) }

// Usable returns the part of a duration or a grace in which the holder acts. The holder leaves a tenth unused, because
// another gateway's clock may run faster.
func Usable(d time.Duration) time.Duration { return d - d/10 }

// Lease is the holder's own record of its lease. It tells whether the holder may act now. It is safe for concurrent
// use.
type Lease struct {
	// duration is how long a grant lasts. usual is the grace while writes are fast.
	duration, usual    time.Duration
	grace              atomic.Int64 // the grace in use, as a time.Duration; longer than usual while writes are slow
	granted, confirmed moment       // the times of the latest grant and the latest confirmation
	advanced           tasks.Signal // notified at each confirmation
}

// New returns a lease that has not been granted.
func New(duration, grace time.Duration) *Lease {
	l := &Lease{duration: duration, usual: grace}
	l.grace.Store(int64(grace))
	return l
}

// Proposing must be called before the holder writes a grace to the journal. If that grace is shorter than the one in
// use, it applies at once, because a standby may read it before the holder learns that it is stored.
func (l *Lease) Proposing(grace time.Duration) { l.grace.Store(int64(min(grace, l.graceInUse()))) }

// Stored makes grace the grace in use. Call it when the journal has that grace, and the journal's last record is the
// holder's own. Proposing, Stored and Doubt must all be called by one goroutine.
func (l *Lease) Stored(grace time.Duration) { l.grace.Store(int64(grace)) }

// Doubt returns to the usual grace until the next call of Stored. Call it after any sign that the server has restarted,
// because the server may have lost the record with a longer grace.
func (l *Lease) Doubt() { l.Proposing(l.usual) }

func (l *Lease) graceInUse() time.Duration { return time.Duration(l.grace.Load()) }

// Grant records a grant, which is a confirmation too. requested is a time before the holder asked for it.
func (l *Lease) Grant(requested time.Time) {
	l.granted.advance(requested)
	l.Confirm(requested)
}

// Confirm records a confirmation: at the given time, or later, no other gateway had begun to take over.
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

// OutlastsElection reports whether a lease that has run out may still wait for the end of an election.
func (l *Lease) OutlastsElection(election Election) bool {
	longest := election.Longest()
	return longest > 0 && l.GrantedWithin(Usable(l.duration)+longest)
}

// Confirmed reports whether the latest confirmation is within the grace.
func (l *Lease) Confirmed() bool { return l.confirmedAt(time.Now()) }

func (l *Lease) confirmedAt(now time.Time) bool {
	return l.confirmed.within(Usable(l.graceInUse()), now)
}

// Awaitable reports whether the last confirmation is so recent that Await would succeed or wait, and not fail at once.
func (l *Lease) Awaitable() bool { return l.confirmed.within(awaitedGraces*l.graceInUse(), time.Now()) }

// Await returns nil if, at some moment during the call, no other gateway had taken over. If the grace is over, it waits
// for a confirmation. It returns ErrUnconfirmed when ctx ends, when ended is closed, or when the last confirmation is
// awaitedGraces graces old.
func (l *Lease) Await(ctx context.Context, ended <-chan struct{}) error {
	if l.Confirmed() {
		return nil
	}
	backend.Waiting(ctx)
	for called := time.Now(); ; {
		advanced, last := l.advanced.Next(), l.confirmed.load()
		// A confirmation from after the call's beginning is enough, even if it has arrived so late that its grace is
		// over.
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

// moment is a time that never moves back. It is safe for concurrent use.
type moment struct{ at atomic.Pointer[time.Time] }

func (m *moment) load() time.Time {
	if at := m.at.Load(); at != nil {
		return *at
	}
	return time.Time{}
}

func (m *moment) advance(to time.Time) {
	for {
		last := m.at.Load()
		if last != nil && !to.After(*last) {
			return
		}
		if m.at.CompareAndSwap(last, &to) {
			return
		}
	}
}

func (m *moment) within(d time.Duration, now time.Time) bool { return Within(m.load(), d, now) }

// Within reports whether less than d has passed between since and now. The monotonic clock and the wall clock must both
// say so: the first stops while the machine sleeps, and the second can be set back.
func Within(since time.Time, d time.Duration, now time.Time) bool {
	return now.Sub(since) < d && now.Round(0).Sub(since.Round(0)) < d
}
