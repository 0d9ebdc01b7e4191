package watchdog

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/health/problem"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
)

const listProblems peer.Method[peer.Empty, []problem.Problem] = "watchdog.Problems"

var (
	noLeader     = problem.Cause{Kind: problem.NoLeader, Message: "has no leader", Remedy: "check that the gateways reach each other at scale_out.listen, and see the controller's log"}
	noController = problem.Cause{Kind: problem.NoLeader, Message: "knows no controller, so groups, transactions and admin requests wait", Remedy: "check that the gateways reach Iggy and each other"}
)

// askPeer returns the problems of the gateway at an address.
type askPeer func(ctx context.Context, address string) ([]problem.Problem, error)

// gateways is one gateway's view of all the active ones.
type gateways struct {
	self  int32
	roles scaleout.Roles // nil for the only active gateway
	ask   askPeer
	// addresses has where each gateway was last seen. Only sample uses it.
	addresses map[int32]string
}

func (g *gateways) leads(p backend.Partition) bool {
	return g.roles == nil || g.roles.Leader(p).ID == g.self
}

func (g *gateways) coordinates() bool {
	return g.roles == nil || g.roles.Membership().Controller == g.self
}

// sample returns the findings about a missing controller, absent gateways, and partitions without a leader. All
// gateways see the last two, but only the controller reports them, so that the cluster lists each once.
func (g *gateways) sample(ctx context.Context, topics *topics) []finding {
	if g.roles == nil {
		return nil
	}
	m := g.roles.Membership()
	for _, member := range m.Gateways {
		address := g.roles.PeerAddress(member.ID)
		maps.DeleteFunc(g.addresses, func(_ int32, known string) bool { return known == address }) // it may have been another's
		g.addresses[member.ID] = address
	}
	if m.Controller == backend.NoGateway {
		return []finding{{Cause: noController}}
	}
	if m.Controller != g.self {
		return nil
	}
	found := inParallel(m.Absent, func(id int32) finding { return finding{gateway: id, Cause: g.whyAbsent(ctx, id)} })
	for _, p := range topics.partitions(func(p backend.Partition) bool { return g.roles.Leader(p).ID == backend.NoGateway }) {
		found = append(found, finding{Cause: noLeader, subject: subject{partition: p}})
	}
	return found
}

// whyAbsent tells a gateway that is down from one that runs but cannot join. It calls the gateway's last known
// address, because the listener for other gateways stays open while a gateway tries to join.
func (g *gateways) whyAbsent(ctx context.Context, id int32) problem.Cause {
	address := g.addresses[id]
	if address == "" {
		return problem.Absent(id)
	}
	if _, err := g.ask(ctx, address); err != nil && !errors.Is(err, peer.ErrNotServed) {
		return problem.Absent(id)
	}
	return problem.Cause{
		Kind: problem.GatewayDown, Message: problem.CannotJoin,
		Remedy: fmt.Sprintf("check that gateway %d reaches Iggy and the controller at %s, and see its log", id, g.addresses[g.self]),
	}
}

// problemsOfOthers returns the lists of the other active gateways.
func (g *gateways) problemsOfOthers(ctx context.Context) []problem.Problem {
	if g.roles == nil {
		return nil
	}
	return slices.Concat(inParallel(g.roles.Membership().Gateways, func(id int32) []problem.Problem {
		if id == g.self {
			return nil
		}
		return g.problemsOf(ctx, id)
	})...)
}

func (g *gateways) problemsOf(ctx context.Context, id int32) []problem.Problem {
	problems, err := g.ask(ctx, g.roles.PeerAddress(id))
	if err == nil {
		return problems
	}
	cause := problem.Cause{Kind: problem.Unknown, Message: "does not respond, so its problems are unknown"}
	if errors.Is(err, peer.ErrNotServed) {
		cause.Message = "lists no problems, because it is restarting"
	}
	return []problem.Problem{{Cause: cause, Gateway: id}}
}

func inParallel[T any](gateways []backend.Gateway, f func(id int32) T) []T {
	results := make([]T, len(gateways))
	var all sync.WaitGroup
	for i, g := range gateways {
		all.Go(func() { results[i] = f(g.ID) })
	}
	all.Wait()
	return results
}
