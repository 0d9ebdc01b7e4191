package active

import (
	"context"
	"errors"
	"math"

	"go.uber.org/zap"
	"golang.org/x/sync/semaphore"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/dispatch"
	"github.com/iggykafka/gateway/core/guard"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
)

// freeMemory is what a request holds without being charged, so that a small one never waits.
const freeMemory = 64 << 10

// receiver serves forwarded requests while this gateway is the controller.
type receiver struct {
	roles      scaleout.Roles
	peers      *peer.Node
	dispatcher *dispatch.Dispatcher
	budget     *guard.Budget
	log        *zap.Logger

	// running counts the requests in flight, each of which holds one unit. stop waits for them by acquiring all units,
	// and never releases those.
	running *semaphore.Weighted
	// live ends when the requests in flight are abandoned.
	live    context.Context
	abandon context.CancelFunc
}

func newReceiver(own scaleout.Roles, peers *peer.Node, d *dispatch.Dispatcher, budget *guard.Budget, log *zap.Logger) *receiver {
	r := &receiver{roles: own, peers: peers, dispatcher: d, budget: budget, log: log, running: semaphore.NewWeighted(math.MaxInt64)}
	r.live, r.abandon = context.WithCancel(context.Background())
	forward.Handle(peers, r.serve)
	return r
}

func (r *receiver) serve(ctx context.Context, e envelope) (result, error) {
	if !r.roles.AwaitCoordinating(ctx) || r.live.Err() != nil || !r.running.TryAcquire(1) {
		return result{}, backend.ErrNotController
	}
	defer r.running.Release(1)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(r.live, cancel)()

	lease := r.budget.LeaseAbove(freeMemory)
	defer lease.Release()
	response, err := r.dispatcher.DispatchForwarded(ctx, e.Request, e.Account.open(ctx, r.peers), &lease)
	if failure, ok := errors.AsType[*dispatch.Error](err); ok {
		if failure.Stack != nil { // the other gateway logs the rest
			r.log.Error("a forwarded request has panicked", zap.Error(err), zap.ByteString("stack", failure.Stack))
		}
		return result{Failure: failure.Err.Error(), Reason: failure.Reason}, nil
	}
	return result{Response: response}, err
}

// stop refuses further requests. Those in flight get drainTime to finish.
func (r *receiver) stop(ctx context.Context) {
	defer r.abandon()
	ctx, cancel := context.WithTimeout(ctx, drainTime)
	defer cancel()
	_ = r.running.Acquire(ctx, math.MaxInt64)
}
