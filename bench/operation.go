package main

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// operation is a row in the table of the command clients.
type operation struct {
	name    string
	steps   []step // one for each client
	perStep int    // how often a step performs the operation
	rate    int    // steps per second, of all clients together; 0: as many as the server accepts
}

type step func() error

// fixedRateFactor is how many times as long a round lasts at a fixed rate, where it has far fewer operations.
const fixedRateFactor = 5

// repeat runs one round, and returns the number of operations.
func (o operation) repeat(ctx context.Context, duration time.Duration) (int64, error) {
	if o.rate > 0 {
		return o.repeatAtRate(ctx, fixedRateFactor*duration)
	}
	return o.saturate(ctx, duration)
}

// saturate has each client run its step at least once, and then without a pause until the duration has passed.
func (o operation) saturate(ctx context.Context, duration time.Duration) (int64, error) {
	var count atomic.Int64
	end := time.Now().Add(duration)
	workers, ctx := errgroup.WithContext(ctx)
	for _, run := range o.steps {
		workers.Go(func() error {
			for ctx.Err() == nil {
				if err := run(); err != nil {
					return err
				}
				count.Add(int64(o.perStep))
				if time.Now().After(end) {
					return nil
				}
			}
			return ctx.Err()
		})
	}
	err := workers.Wait()
	return count.Load(), err
}

// repeatAtRate starts steps at even intervals, each on the client that has been idle for the longest time.
// A client has one request in flight, so a server that cannot keep up makes the round longer.
func (o operation) repeatAtRate(ctx context.Context, duration time.Duration) (int64, error) {
	idle := make(chan step, len(o.steps))
	for _, run := range o.steps {
		idle <- run
	}
	steps := max(1, int(duration.Seconds()*float64(o.rate)))
	workers, ctx := errgroup.WithContext(ctx)
	interrupted := atRate(ctx, time.Now(), o.rate, steps, func(int, time.Time) error {
		run := <-idle
		workers.Go(func() error {
			defer func() { idle <- run }()
			return run()
		})
		return nil
	})
	failed := workers.Wait()
	return int64(steps * o.perStep), cmp.Or(failed, interrupted)
}
