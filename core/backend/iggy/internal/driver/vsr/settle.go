package vsr

import (
	"context"
	"errors"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
)

// This file has the shared parts of driver.Unanswered.Settle, which waits until a write without a conclusive response
// has taken effect or never will. Each version has its own steps, in its method settle. All of them end with a barrier:
// a request that takes the same queue as the write. Once that has a response, the write cannot be in the queue any more.

// barrierConsumer is the consumer whose offset the barriers store or delete.
const barrierConsumer = "kafka-gateway-barrier"

// unanswered describes a write with an unknown outcome. The cause is a *pool.LostError unless
// the server has responded.
func (d *Driver) unanswered(target partition, cause error) error {
	lost, _ := errors.AsType[*pool.LostError](cause)
	d.log.Debug("the outcome of a request to the Iggy server is unknown", zap.Error(cause))
	return &driver.Unanswered{Cause: cause, Settle: func(ctx context.Context) error { return d.version.settle(ctx, target, lost) }}
}

// barrier returns nil once the target's primary has committed a write after all those that it had admitted. It also
// returns nil if no barrier is possible, as in an empty or missing partition.
func (d *Driver) barrier(ctx context.Context, target partition) error {
	if target == metadata {
		defer d.lists.invalidate()
		_, err := d.confirmLeader(ctx)
		return err
	}
	err := d.sync(ctx, target)
	rejected := driver.Code(err) != 0
	if rejected || errors.Is(err, errMaybeEmpty) {
		return nil // no barrier is possible
	}
	return err
}

// untilReachable repeats f while it fails with backend.ErrUnavailable.
func untilReachable(ctx context.Context, f func(context.Context) error) error {
	for range pool.Pacing.Attempts(ctx) {
		if err := f(ctx); !errors.Is(err, backend.ErrUnavailable) {
			return err
		}
	}
	return ctx.Err()
}
