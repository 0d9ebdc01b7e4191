package scaleout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// This file sends calls to the gateway that is responsible for them: the controller, the
// leader of a partition, or the leaders of many.
//
// One rule covers all calls. An attempt has a timeout. An attempt that has certainly had no effect,
// because the gateway is unknown, unreachable or no longer responsible, is repeated for a limited
// time. Nothing else is repeated: without a response, the error matches backend.ErrOutcomeUnknown.

const (
	// MoveTime is about how long a partition takes to move.
	MoveTime = time.Second
	// syncTimeout bounds the wait for a change to reach this gateway.
	syncTimeout = 5 * time.Second
)

var retries = backoff.Policy{First: 5 * time.Millisecond, Max: 100 * time.Millisecond}

// Router has the timeouts and dependencies with which a gateway makes one kind of call. It has no state.
type Router struct {
	Roles Roles
	Peers *peer.Node
	// Timeout bounds one attempt.
	Timeout time.Duration
	// Wait is for how long a call begins further attempts.
	Wait time.Duration
}

// Refused reports whether an attempt has had no effect, and another gateway may serve it soon.
func Refused(err error) bool {
	return err != nil && !errors.Is(err, backend.ErrOutcomeUnknown) &&
		(errors.Is(err, backend.ErrNotLeader) || errors.Is(err, backend.ErrNotController) || errors.Is(err, peer.ErrNotSent))
}

// ReadOnly converts the error of a call that changes nothing. Such a call is safe to repeat even if no response has
// arrived, so backend.ErrOutcomeUnknown becomes backend.ErrUnavailable.
func ReadOnly(err error) error {
	if errors.Is(err, backend.ErrOutcomeUnknown) {
		return fmt.Errorf("%w: %v", backend.ErrUnavailable, err)
	}
	return err
}

// Retry repeats an attempt while it is refused. It returns the last error.
func (r Router) Retry(ctx context.Context, attempt func() error) error {
	waiting, cancel := context.WithTimeout(ctx, r.Wait)
	defer cancel()
	return retries.Retry(waiting, Refused, attempt)
}

// Send makes one attempt at a gateway, which may be this one.
func Send[Request, Response any](ctx context.Context, r Router, node int32, m peer.Method[Request, Response], request Request) (Response, error) {
	bounded, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	response, err := m.Call(bounded, r.Peers, r.Roles.PeerAddress(node), request)
	return response, Interrupted(ctx, node, err)
}

// Interrupted converts the error of an attempt that was canceled, has timed out or got no response, to the error that
// a local store would have returned. If the caller's ctx has ended, that is the error of ctx. Other errors pass
// unchanged. Send applies it to its own error; use it for the errors within a response.
func Interrupted(ctx context.Context, node int32, err error) error {
	switch {
	case !errors.Is(err, peer.ErrNoResponse) && !errors.Is(err, context.Canceled) && !errors.Is(err, context.DeadlineExceeded):
		return err
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return fmt.Errorf("call to gateway %d: %w", node, ctx.Err())
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, peer.ErrNotSent):
		return fmt.Errorf("%w: gateway %d timed out", peer.ErrNotSent, node)
	}
	return fmt.Errorf("%w: gateway %d: %v", backend.ErrOutcomeUnknown, node, err)
}

// ToController calls a method on the controller.
func ToController[Request, Response any](ctx context.Context, r Router, m peer.Method[Request, Response], request Request) (response Response, err error) {
	err = r.Retry(ctx, func() error {
		response, err = Send(ctx, r, r.Roles.Membership().Controller, m, request)
		return err
	})
	return response, err
}

// ToLeader calls a method on the leader of a partition.
func ToLeader[Request, Response any](ctx context.Context, r Router, p backend.Partition, m peer.Method[Request, Response], request Request) (response Response, err error) {
	err = r.Retry(ctx, func() error {
		response, err = Send(ctx, r, r.Roles.Leader(p).ID, m, request)
		return err
	})
	return response, err
}

// CatchUp waits until this gateway has a change that the controller has made. If the controller is
// lost meanwhile, the change still holds, so that is no error.
func (r Router) CatchUp(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	_ = r.Roles.Sync(ctx)
}

// Scatter is a call with several items, each for its own partition and with its own result.
type Scatter[Item, Result any] struct {
	Partition func(Item) backend.Partition
	// Attempt returns a result for each of a gateway's items. node may be backend.NoGateway.
	Attempt func(node int32, items []Item) []Result
	Err     func(Result) error
}

// ToLeaders calls all leaders in parallel, and returns the result of each item. The items of one
// partition take effect in their order.
func (s Scatter[Item, Result]) ToLeaders(ctx context.Context, r Router, items []Item) []Result {
	results := make([]Result, len(items))
	pending := make([]int, len(items))
	for i := range pending {
		pending[i] = i
	}
	_ = r.Retry(ctx, func() error {
		var calls sync.WaitGroup
		for node, indexes := range s.byLeader(r, items, pending) {
			calls.Go(func() {
				part := make([]Item, len(indexes))
				for at, i := range indexes {
					part[at] = items[i]
				}
				for at, result := range s.Attempt(node, part) {
					results[indexes[at]] = result
				}
			})
		}
		calls.Wait()
		if pending = s.retriable(items, results, pending); len(pending) > 0 {
			// Any error that counts as Refused makes Retry go on.
			return backend.ErrNotLeader
		}
		return nil
	})
	return results
}

// byLeader groups the indexes of items. Those of one partition stay together and in order, even
// if its leader changes meanwhile.
func (s Scatter[Item, Result]) byLeader(r Router, items []Item, indexes []int) map[int32][]int {
	leaders, groups := map[backend.Partition]int32{}, map[int32][]int{}
	for _, i := range indexes {
		p := s.Partition(items[i])
		if _, known := leaders[p]; !known {
			leaders[p] = r.Roles.Leader(p).ID
		}
		groups[leaders[p]] = append(groups[leaders[p]], i)
	}
	return groups
}

// retriable returns the indexes of the refused items that may be sent again. An item may not if a later item of its
// partition was not refused, because it would then take effect out of order.
func (s Scatter[Item, Result]) retriable(items []Item, results []Result, tried []int) (again []int) {
	overtaken := map[backend.Partition]bool{}
	for _, i := range slices.Backward(tried) {
		if p := s.Partition(items[i]); !Refused(s.Err(results[i])) {
			overtaken[p] = true
		} else if !overtaken[p] {
			again = append(again, i)
		}
	}
	slices.Reverse(again)
	return again
}

// Each is Scatter for a call that succeeds or fails for all partitions of a gateway together. It
// returns the first error.
func (r Router) Each(ctx context.Context, partitions []backend.Partition, attempt func(node int32, led []backend.Partition) error) error {
	return cmp.Or(Scatter[backend.Partition, error]{
		Partition: func(p backend.Partition) backend.Partition { return p },
		Attempt: func(node int32, led []backend.Partition) []error {
			return slices.Repeat([]error{attempt(node, led)}, len(led))
		},
		Err: func(err error) error { return err },
	}.ToLeaders(ctx, r, partitions)...)
}
