// Package grace lets a request wait beyond its timeouts. The request's context carries a grace period, which is an
// amount of extra time that all of its waits draw on. With a period of 10s, a wait that exceeds its timeout by 4s
// leaves 6s for the later waits. The server gives a period to Produce requests with acks=0, because nobody retries
// those.
package grace

import (
	"context"
	"sync/atomic"
	"time"
)

type period struct {
	left    atomic.Int64 // nanoseconds; negative if a wait has overrun it
	revoked <-chan struct{}
}

type key struct{}

// With returns a context that carries a grace period of the given length. Once revoked is closed, no wait may exceed
// its timeout.
func With(ctx context.Context, length time.Duration, revoked <-chan struct{}) context.Context {
	p := &period{revoked: revoked}
	p.left.Store(int64(length))
	return context.WithValue(ctx, key{}, p)
}

// Granted reports whether a request has been given a grace period.
func Granted(ctx context.Context) bool { return ctx.Value(key{}) != nil }

// WithTimeout is [context.WithTimeout] for one wait of a request. The wait may exceed timeout by what is left of
// the grace period. Call end once, when the wait is over: it charges the excess to the period.
func WithTimeout(ctx context.Context, timeout time.Duration) (_ context.Context, end func()) {
	p, granted := ctx.Value(key{}).(*period)
	if !granted {
		return context.WithTimeout(ctx, timeout)
	}
	due := time.Now().Add(timeout)
	ctx, cancel := context.WithDeadline(ctx, due.Add(time.Duration(max(p.left.Load(), 0))))
	overdue := time.AfterFunc(timeout, func() {
		select {
		case <-p.revoked:
			cancel()
		case <-ctx.Done():
		}
	})
	return ctx, func() {
		overdue.Stop()
		cancel()
		p.left.Add(-int64(max(time.Since(due), 0)))
	}
}
