package survey

import (
	"context"
	"errors"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/iggykafka/gateway/core/backend"
)

// This file queries partitions that several gateways share.

// callsPerLeader is how many calls AskBounds has in flight for each gateway.
const callsPerLeader = 16

// CountLed returns the number of partitions that each gateway leads. Those without a leader count
// for backend.NoGateway.
func CountLed(g backend.Gateways, topics []backend.Topic) map[int32]int {
	counts := map[int32]int{}
	for i := range topics {
		for index := range topics[i].Partitions {
			counts[g.Leader(backend.Partition{Topic: topics[i].ID, Index: index}).ID]++
		}
	}
	return counts
}

// Bounds is the bounds of a log, or the reason why they are not known.
type Bounds struct {
	backend.Bounds
	Err error
}

// BoundsReader is the part of a backend that AskBounds uses.
type BoundsReader interface {
	Bounds(context.Context, backend.Partition) (backend.Bounds, error)
}

// AskBounds returns the bounds of each partition. It asks all leaders at once, so one that does
// not respond before ctx ends costs only its own partitions.
func AskBounds(ctx context.Context, g backend.Gateways, logs BoundsReader, ps []backend.Partition) []Bounds {
	byLeader := map[int32][]int{}
	for i, p := range ps {
		id := g.Leader(p).ID
		byLeader[id] = append(byLeader[id], i)
	}
	found := make([]Bounds, len(ps))
	for _, i := range byLeader[backend.NoGateway] {
		found[i].Err = backend.ErrNotLeader
	}
	delete(byLeader, backend.NoGateway)
	var all sync.WaitGroup
	for _, led := range byLeader {
		all.Go(func() {
			var calls errgroup.Group
			calls.SetLimit(callsPerLeader)
			for _, i := range led {
				if found[i].Err = ctx.Err(); found[i].Err == nil {
					calls.Go(func() error {
						found[i].Bounds, found[i].Err = logs.Bounds(ctx, ps[i])
						return nil
					})
				}
			}
			_ = calls.Wait()
		})
	}
	all.Wait()
	return found
}

// Unreachable reports whether an error means that another gateway has not responded in time.
func Unreachable(err error) bool {
	return errors.Is(err, backend.ErrUnavailable) || errors.Is(err, context.DeadlineExceeded)
}
