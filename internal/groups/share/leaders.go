package share

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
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
	Start, Lag, Kept int64
	LeaderEpoch      int32
	Err              *peer.Error
}

// serve lets other gateways reach the share partitions that this one leads.
func serve(node *peer.Node, l *local) {
	positionsCall.Handle(node, func(ctx context.Context, r positionsRequest) (found []remotePosition, _ error) {
		for _, p := range l.positions(ctx, r.Group, r.Partitions) {
			found = append(found, remotePosition{p.Start, p.Lag, p.Kept, p.LeaderEpoch, peer.NewError(p.Err)})
		}
		return found, nil
	})
	resetCall.Handle(node, func(ctx context.Context, r resetRequest) (peer.Empty, error) { return peer.Empty{}, l.reset(ctx, r) })
}

// leaders calls the leaders of share partitions, which may include this gateway.
type leaders struct{ scaleout.Router }

func (l leaders) positions(ctx context.Context, group string, ids []backend.Partition) map[backend.Partition]Position {
	positions := scaleout.Scatter[backend.Partition, Position]{
		Partition: func(id backend.Partition) backend.Partition { return id },
		Attempt: func(node int32, led []backend.Partition) []Position {
			remote, err := scaleout.Send(ctx, l.Router, node, positionsCall, positionsRequest{group, led})
			positions := slices.Repeat([]Position{NoPosition(scaleout.ReadOnly(err))}, len(led))
			for i, p := range remote {
				positions[i] = Position{p.Start, p.Lag, p.Kept, p.LeaderEpoch, p.Err.Err()}
			}
			return positions
		},
		Err: func(p Position) error { return p.Err },
	}.ToLeaders(ctx, l.Router, ids)
	found := make(map[backend.Partition]Position, len(ids))
	for i, id := range ids {
		found[id] = positions[i]
	}
	return found
}

// reset may have changed some of the partitions if it fails.
func (l leaders) reset(ctx context.Context, r resetRequest) error {
	return l.Each(ctx, slices.Collect(maps.Keys(r.Starts)), func(node int32, led []backend.Partition) error {
		part := resetRequest{Group: r.Group, TopicSize: r.TopicSize, Starts: make(map[backend.Partition]int64, len(led))}
		for _, id := range led {
			part.Starts[id] = r.Starts[id]
		}
		_, err := scaleout.Send(ctx, l.Router, node, resetCall, part)
		return err
	})
}
