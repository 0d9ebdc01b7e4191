package lag

import (
	"context"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/iggykafka/gateway/core/backend"
)

// callsPerLeader is how many calls AskBounds has in flight for each gateway.
const callsPerLeader = 16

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
// not respond before ctx ends costs only its own partitions. g is nil for a single gateway.
func AskBounds(ctx context.Context, g backend.Gateways, logs BoundsReader, ps []backend.Partition) []Bounds {
	byLeader := map[int32][]int{}
	for i, p := range ps {
		var id int32
		if g != nil {
			id = g.Leader(p).ID
		}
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
