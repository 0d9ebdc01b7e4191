package watchdog

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/common/peer"
	"github.com/iggykafka/gateway/internal/common/problem"
)

// This file is for several active gateways.

const listProblems peer.Method[peer.Empty, []problem.Problem] = "watchdog.Problems"

// ofGateways returns what is missing among the gateways. Only the controller reports what all of
// them see, so that the cluster lists it once.
func (w *watchdog) ofGateways() (found []finding) {
	if w.roles == nil {
		return nil
	}
	switch m := w.roles.Membership(); m.Controller {
	case backend.NoGateway:
		found = append(found, finding{Cause: noController})
	case w.self:
		for _, p := range partitions(w.knownTopics(), func(p backend.Partition) bool { return w.roles.Leader(p).ID == backend.NoGateway }) {
			found = append(found, finding{Cause: noLeader, partition: p})
		}
		for _, g := range m.Absent {
			found = append(found, finding{gateway: g.ID, Cause: problem.Cause{
				Kind: problem.GatewayDown, Message: "is down", Remedy: fmt.Sprint("start it, or if it is gone for good, run cluster unregister ", g.ID),
			}})
		}
	}
	return found
}

// ClusterProblems implements problem.Lister.
func (w *watchdog) ClusterProblems(ctx context.Context) []problem.Problem {
	problems := w.Problems(ctx)
	if w.roles == nil || w.peers == nil {
		return problems
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	gateways := w.roles.Membership().Gateways
	lists := make([][]problem.Problem, len(gateways))
	var all sync.WaitGroup
	for i, g := range gateways {
		if g.ID != w.self {
			all.Go(func() { lists[i] = w.ask(ctx, g.ID) })
		}
	}
	all.Wait()
	problems = append(problems, slices.Concat(lists...)...)
	slices.SortFunc(problems, oldestFirst)
	return problems
}

func (w *watchdog) ask(ctx context.Context, gateway int32) []problem.Problem {
	problems, err := listProblems.Call(ctx, w.peers, w.roles.PeerAddress(gateway), peer.Empty{})
	if err == nil {
		return problems
	}
	cause := problem.Cause{Kind: problem.Unknown, Message: "does not respond, so its problems are unknown"}
	if errors.Is(err, peer.ErrNotServed) {
		cause.Message = "lists no problems, because it runs an earlier release or is restarting"
	}
	return []problem.Problem{{Cause: cause, Gateway: gateway}}
}
