// Package backoff paces retries.
package backoff

import (
	"context"
	"iter"
	"time"
)

// Policy is the schedule of a retry loop. The delay starts at First and doubles up to Max.
// Without a Max it stays at First.
type Policy struct{ First, Max time.Duration }

// Delay returns the wait after a number of consecutive failures, from 1.
func (p Policy) Delay(failures int) time.Duration {
	if p.Max == 0 {
		return p.First
	}
	delay := p.First
	for ; failures > 1 && delay < p.Max; failures-- {
		delay *= 2
	}
	return min(delay, p.Max)
}

// Attempts yields 1 at once, even if ctx has ended, and each further number after its delay.
// The loop's body leaves it on success. The sequence ends with ctx.
func (p Policy) Attempts(ctx context.Context) iter.Seq[int] {
	return func(yield func(int) bool) {
		for attempt := 1; yield(attempt); attempt++ {
			if Sleep(ctx, p.Delay(attempt)) != nil {
				return
			}
		}
	}
}

// Retry calls try until it returns nil or an error that is not retriable, or until the
// attempts end. It returns try's last error.
func (p Policy) Retry(ctx context.Context, retriable func(error) bool, try func() error) (err error) {
	for range p.Attempts(ctx) {
		if err = try(); err == nil || !retriable(err) {
			break
		}
	}
	return err
}

// Sleep waits for d. It returns the error of ctx if that has ended by then.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err()
}
