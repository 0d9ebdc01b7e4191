package security

import (
	"context"
	"runtime"
	"sync/atomic"
	"time"
)

// Places bound how many are at something at once, by the room in the channel: make(Places, 2). They are safe for concurrent use.
type Places chan struct{}

// Take waits for a place, in the order of arrival. The error is that of ctx, which ended before; else Give has to follow.
func (p Places) Take(ctx context.Context) error {
	if err := ctx.Err(); err != nil { // select may not look at it
		return err
	}
	select {
	case p <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Give gives a place back.
func (p Places) Give() { <-p }

// Turns are places at the processors for what costs them long and strangers can ask for without an end: handshakes of TLS, checks
// of passwords. All of that together gets no more than there are places, so that clients which are in keep the rest. Who has to wait
// for something else should not have a place meanwhile. It is safe for concurrent use.
type Turns struct {
	Places
	// Suspects are who has to wait in a lane of their own first.
	Suspects *Suspects

	yield     func() // the processor
	began     time.Time
	nextYield atomic.Int64 // in nanoseconds since began
}

// NewTurns has places for half of the goroutines that may run at once.
func NewTurns() *Turns { return TurnsOf(max(1, runtime.GOMAXPROCS(0)/2)) }

// TurnsOf has that many places.
func TurnsOf(places int) *Turns {
	return &Turns{Places: make(Places, places), Suspects: newSuspects(places), yield: yield, began: time.Now()}
}

// Yield lets whoever waits for this processor go first; who has a place calls it every few hundred microseconds. Else a request that
// comes meanwhile can wait until the system takes the processor away, which is after milliseconds.
//
// It does nothing for as long again as the last one took: on a machine that is busy throughout, a place gives away half of its time at most.
func (t *Turns) Yield() {
	before := time.Since(t.began)
	if int64(before) < t.nextYield.Load() {
		return
	}
	t.yield()
	after := time.Since(t.began)
	t.nextYield.Store(int64(after + (after - before)))
}

// Most is how many places there are.
func (t *Turns) Most() int { return cap(t.Places) }

// Taken is how many of them are taken.
func (t *Turns) Taken() int { return len(t.Places) }
