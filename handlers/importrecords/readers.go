package importrecords

import (
	"context"
	"time"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
)

// An import copies records from a source cluster into a mirror topic. It also copies the source's
// log start offset, which deletes older records from the mirror. This file caps that offset, so that
// it does not delete records which a group in this cluster is still consuming. Only active groups,
// those with live members, count, so an abandoned group cannot keep records forever.
//
// If several gateways are active, one of them, the controller, hosts all groups. The others ask it
// for the groups' offsets.

// rejoinTime is how long group members are given to rejoin after the gateway starts, or becomes the
// controller. During that time, a group without members may still count as active.
const rejoinTime = time.Minute

// askTimeout bounds a call to the controller. If the call fails, the log start offset stays where
// it is until a later import.
const askTimeout = 5 * time.Second

// readerStore is what readers needs of a backend.
type readerStore interface {
	backend.Offsets
	Bounds(context.Context, backend.Partition) (backend.Bounds, error)
}

// readers finds the records that the active groups of this gateway have yet to process.
type readers struct {
	store   readerStore
	groups  coordinator.Lister          // may be nil
	shares  coordinator.SharePartitions // may be nil
	started time.Time                   // when the gateway started, or became the controller
	// route sends calls to the controller. route.Roles is nil if this is the only active gateway.
	route scaleout.Router
}

// lowestCall is the remote call with which a gateway runs readers.lowestCommits on the controller.
const lowestCall peer.Method[[]backend.Partition, map[backend.Partition]int64] = "importrecords.LowestCommits"

// serve sets r up for a cluster of several active gateways. It registers the handler of lowestCall,
// and restarts the rejoinTime period when this gateway becomes the controller.
func (r *readers) serve(gateways scaleout.Roles, peers *peer.Node) {
	r.route = scaleout.Router{Roles: gateways, Peers: peers, Timeout: askTimeout}
	gateways.OnPromotion(func(context.Context) error {
		r.started = time.Now()
		return nil
	})
	lowestCall.Handle(peers, func(ctx context.Context, ps []backend.Partition) (map[backend.Partition]int64, error) {
		if !gateways.Coordinating() {
			return nil, backend.ErrNotController
		}
		return r.lowestCommits(ctx, ps)
	})
}

// ask runs lowestCommits locally if this gateway hosts the groups, and otherwise on the controller.
func (r *readers) ask(ctx context.Context, ps []backend.Partition) (map[backend.Partition]int64, error) {
	if scaleout.Coordinates(r.route.Roles) {
		return r.lowestCommits(ctx, ps)
	}
	return scaleout.Send(ctx, r.route, r.route.Roles.Membership().Controller, lowestCall, ps)
}

// limitLogStarts lowers each import's log start offset to the lowest offset that an active group
// has committed. If the committed offsets cannot be read, it sets every LogStart to 0, which
// deletes nothing. A later import then advances the log start.
func (r *readers) limitLogStarts(ctx context.Context, imports []backend.Import) {
	var moving []backend.Partition // those whose log start offset may advance
	for _, in := range imports {
		if bounds, err := r.store.Bounds(ctx, in.Partition); err != nil || in.LogStart > bounds.Start {
			moving = append(moving, in.Partition)
		}
	}
	if len(moving) == 0 {
		return
	}
	lowest, err := r.ask(ctx, moving)
	for i := range imports {
		in := &imports[i]
		if offset, ok := lowest[in.Partition]; err != nil {
			in.LogStart = 0
		} else if ok {
			in.LogStart = min(in.LogStart, offset)
		}
	}
}

// lowestCommits returns, for each partition, the lowest offset that an active group has committed.
// Partitions without such an offset are omitted.
func (r *readers) lowestCommits(ctx context.Context, ps []backend.Partition) (map[backend.Partition]int64, error) {
	lowest := map[backend.Partition]int64{}
	// note lowers the result for p to offset. It ignores a negative offset, which means none.
	note := func(p backend.Partition, offset int64) {
		if known, ok := lowest[p]; offset >= 0 && (!ok || offset < known) {
			lowest[p] = offset
		}
	}
	// noteCommits passes a group's committed offsets to note, if include returns true for them.
	noteCommits := func(group string, include func(backend.CommittedOffset) bool) error {
		commits, err := r.store.FetchOffsets(ctx, group, ps)
		for p, c := range commits {
			if include(c) {
				note(p, c.Offset)
			}
		}
		return err
	}
	for _, g := range r.withMembers(ctx) {
		if g.Type != coordinator.TypeShare {
			if err := noteCommits(g.Group, func(backend.CommittedOffset) bool { return true }); err != nil {
				return nil, err
			}
		} else if r.shares != nil {
			// A share group commits no offsets. Its start offsets mark what it has yet to process.
			offsets, err := r.shares.Offsets(ctx, g.Group)
			if err != nil {
				return nil, err
			}
			for _, o := range offsets {
				note(backend.Partition{Topic: o.TopicID, Index: o.Partition}, o.StartOffset)
			}
		}
	}
	if time.Since(r.started) >= rejoinTime {
		return lowest, nil
	}
	// The gateway has just started, so members may not have rejoined yet. Also count the offsets
	// that this gateway's own consumers committed before the restart. Those have a leader epoch,
	// whereas offsets copied from the source have none.
	ownBeforeRestart := func(c backend.CommittedOffset) bool { return c.LeaderEpoch >= 0 && c.CommitTime.Before(r.started) }
	groups, err := r.store.OffsetGroups(ctx)
	for i := 0; i < len(groups) && err == nil; i++ {
		err = noteCommits(groups[i], ownBeforeRestart)
	}
	return lowest, err
}

// withMembers returns the groups that have a member whose session has not expired.
func (r *readers) withMembers(ctx context.Context) (active []coordinator.Listing) {
	if r.groups == nil {
		return nil
	}
	// An abandoned group still lists members, but all of their sessions have expired.
	var abandoned map[string]coordinator.Abandoned
	if finder, ok := coordinator.As[coordinator.AbandonedFinder](r.groups); ok {
		abandoned = finder.FindAbandoned()
	}
	for _, g := range r.groups.List(ctx, coordinator.Filter{}) {
		if _, expired := abandoned[g.Group]; !expired && g.State != coordinator.Empty && g.State != coordinator.Dead {
			active = append(active, g)
		}
	}
	return active
}
