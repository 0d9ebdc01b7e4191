package share

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/common/peer"
	"github.com/iggykafka/gateway/internal/common/roles"
)

const (
	// moveTimeout is how long calls are repeated for partitions whose leader is missing.
	moveTimeout = 3 * time.Second
	// callTimeout bounds one call to a leader.
	callTimeout = 10 * time.Second
)

const (
	positionsCall peer.Method[positionsRequest, []remotePosition] = "share.positions"
	resetCall     peer.Method[resetRequest, peer.Empty]           = "share.reset"
)

type positionsRequest struct {
	Group      string
	Partitions []backend.Partition
}

// remotePosition is a Position on its way between gateways.
type remotePosition struct {
	Start, Lag  int64
	LeaderEpoch int32
	Err         *peer.Error
}

// serve lets other gateways reach the share partitions that this one leads.
func serve(node *peer.Node, l *local) {
	positionsCall.Handle(node, func(ctx context.Context, r positionsRequest) (found []remotePosition, _ error) {
		for _, p := range l.positions(ctx, r.Group, r.Partitions) {
			found = append(found, remotePosition{p.Start, p.Lag, p.LeaderEpoch, peer.NewError(p.Err)})
		}
		return found, nil
	})
	resetCall.Handle(node, func(ctx context.Context, r resetRequest) (peer.Empty, error) { return peer.Empty{}, l.reset(ctx, r) })
}

// leaders calls the leaders of share partitions, which may include this gateway.
type leaders struct {
	roles       roles.Roles
	node        *peer.Node // nil if no gateway can be reached
	moveTimeout time.Duration
}

func (l *leaders) positions(ctx context.Context, group string, ids []backend.Partition) map[backend.Partition]Position {
	var mu sync.Mutex
	found := make(map[backend.Partition]Position, len(ids))
	failed := l.scatter(ctx, ids, func(ctx context.Context, address string, led []backend.Partition) error {
		positions, err := positionsCall.Call(ctx, l.node, address, positionsRequest{group, led})
		mu.Lock()
		defer mu.Unlock()
		for i, p := range positions {
			found[led[i]] = Position{p.Start, p.Lag, p.LeaderEpoch, p.Err.Err()}
			if errors.Is(p.Err.Err(), backend.ErrNotLeader) {
				err = backend.ErrNotLeader
			}
		}
		return err
	})
	for id, err := range failed {
		found[id] = NoPosition(err)
	}
	return found
}

// reset may have changed some of the partitions if it fails.
func (l *leaders) reset(ctx context.Context, r resetRequest) error {
	failed := l.scatter(ctx, slices.Collect(maps.Keys(r.Starts)), func(ctx context.Context, address string, led []backend.Partition) error {
		part := resetRequest{Group: r.Group, TopicSize: r.TopicSize, Starts: make(map[backend.Partition]int64, len(led))}
		for _, id := range led {
			part.Starts[id] = r.Starts[id]
		}
		_, err := resetCall.Call(ctx, l.node, address, part)
		return err
	})
	for _, err := range failed {
		return err
	}
	return nil
}

// leaderCall is an idempotent call to one gateway, about partitions that it leads.
type leaderCall func(ctx context.Context, address string, led []backend.Partition) error

// scatter calls the leaders of some partitions concurrently, and follows partitions that move. It
// returns the errors of those whose last call failed.
func (l *leaders) scatter(ctx context.Context, ids []backend.Partition, call leaderCall) map[backend.Partition]error {
	failed := map[backend.Partition]error{}
	for deadline := time.Now().Add(l.moveTimeout); ; {
		errs := l.callOnce(ctx, ids, call)
		var again []backend.Partition
		for _, id := range ids {
			if delete(failed, id); errs[id] != nil {
				failed[id] = errs[id]
			}
			if errors.Is(errs[id], backend.ErrUnavailable) {
				again = append(again, id)
			}
		}
		if ids = again; len(ids) == 0 || !time.Now().Before(deadline) {
			return failed
		}
		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
			return failed
		}
	}
}

func (l *leaders) callOnce(ctx context.Context, ids []backend.Partition, call leaderCall) map[backend.Partition]error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	byLeader := map[int32][]backend.Partition{}
	for _, id := range ids {
		leader := l.roles.Leader(id).ID
		byLeader[leader] = append(byLeader[leader], id)
	}
	var (
		calls sync.WaitGroup
		mu    sync.Mutex
		errs  = make(map[backend.Partition]error, len(ids))
	)
	for leader, led := range byLeader {
		calls.Go(func() {
			err := peer.ErrNotSent
			if address := l.roles.PeerAddress(leader); address != "" && l.node != nil {
				err = call(ctx, address, led)
			}
			mu.Lock()
			defer mu.Unlock()
			for _, id := range led {
				errs[id] = err
			}
		})
	}
	calls.Wait()
	return errs
}
