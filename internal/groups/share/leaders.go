package share

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/groups/share/window"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
)

const (
	// moveTimeout is how long calls are repeated for partitions whose leader is missing.
	moveTimeout = 3 * time.Second
	// callTimeout bounds one call to a leader.
	callTimeout = 10 * time.Second
	// sizeTimeout bounds the calls of sizeCall for one topic, which a fetch waits for and can do without.
	sizeTimeout = time.Second
)

const (
	positionsCall peer.Method[positionsRequest, []remotePosition] = "share.positions"
	resetCall     peer.Method[resetRequest, peer.Empty]           = "share.reset"
	keptCall      peer.Method[keptRequest, []window.KeptRange]    = "share.kept"
	settleCall    peer.Method[settleRequest, int64]               = "share.settle"
	sizeCall      peer.Method[sizeRequest, sizeResponse]          = "share.topicSize"
)

// sizeRequest asks for partition.topicSize of any of a group's share partitions among some partitions of one topic.
type sizeRequest struct {
	Group      string
	Partitions []backend.Partition
}

type sizeResponse struct {
	Begun bool
	Size  int32
}

// remotePosition is a Position on its way between gateways.
type remotePosition struct {
	Start, Lag, Kept int64
	LeaderEpoch      int32
	Err              *peer.Error
	// Detailed is false if the gateway is too old to send the fields below.
	Detailed, Stopped                      bool
	FirstWaiting, LogStart, End, RetryRoom int64
	Window                                 []byte
	Instance                               uint64 // 0 if the gateway is too old
}

func toRemote(p Position) remotePosition {
	return remotePosition{
		Start: p.Start, Lag: p.Lag, Kept: p.Kept, LeaderEpoch: p.LeaderEpoch, Err: peer.NewError(p.Err), Detailed: true, Stopped: p.Stopped,
		FirstWaiting: p.FirstWaiting, LogStart: p.logStart, End: p.End, RetryRoom: p.retryRoom, Window: p.Window, Instance: p.instance,
	}
}

func (r remotePosition) position() Position {
	p := NoPosition(r.Err.Err())
	p.Start, p.Lag, p.Kept, p.LeaderEpoch = r.Start, r.Lag, r.Kept, r.LeaderEpoch
	p.instance = r.Instance
	if r.Detailed {
		p.FirstWaiting, p.logStart, p.End = r.FirstWaiting, r.LogStart, r.End
		p.Stopped, p.retryRoom, p.Window = r.Stopped, r.RetryRoom, r.Window
	}
	return p
}

// serve lets other gateways reach the share partitions that this one leads.
func serve(node *peer.Node, l *local) {
	positionsCall.Handle(node, func(ctx context.Context, r positionsRequest) (found []remotePosition, _ error) {
		for _, p := range l.positions(ctx, r) {
			found = append(found, toRemote(p))
		}
		return found, nil
	})
	sizeCall.Handle(node, l.sizeIn)
	keptCall.Handle(node, l.kept)
	settleCall.Handle(node, l.settle)
	resetCall.Handle(node, func(ctx context.Context, r resetRequest) (peer.Empty, error) { return peer.Empty{}, l.reset(ctx, r) })
}

// leaders calls the leaders of share partitions, which may include this gateway.
type leaders struct{ scaleout.Router }

func (l leaders) positions(ctx context.Context, r positionsRequest) map[backend.Partition]Position {
	positions := scaleout.Scatter[backend.Partition, Position]{
		Partition: func(id backend.Partition) backend.Partition { return id },
		Attempt: func(node int32, led []backend.Partition) []Position {
			remote, err := scaleout.Send(ctx, l.Router, node, positionsCall, positionsRequest{r.Group, led, r.Windows})
			positions := slices.Repeat([]Position{NoPosition(scaleout.ReadOnly(err))}, len(led))
			for i, p := range remote {
				positions[i] = p.position()
			}
			return positions
		},
		Err: func(p Position) error { return p.Err },
	}.ToLeaders(ctx, l.Router, r.Partitions)
	found := make(map[backend.Partition]Position, len(r.Partitions))
	for i, id := range r.Partitions {
		found[id] = positions[i]
	}
	return found
}

// reset may have changed some of the partitions if it fails.
func (l leaders) reset(ctx context.Context, r resetRequest) error {
	return l.Each(ctx, slices.Collect(maps.Keys(r.Starts)), func(node int32, led []backend.Partition) error {
		part := resetRequest{Group: r.Group, TopicSize: r.TopicSize, Starts: make(map[backend.Partition]int64, len(led)), Windows: map[backend.Partition][]byte{}}
		for _, id := range led {
			part.Starts[id] = r.Starts[id]
			if snapshot := r.Windows[id]; snapshot != nil {
				part.Windows[id] = snapshot
			}
		}
		_, err := scaleout.Send(ctx, l.Router, node, resetCall, part)
		return err
	})
}
