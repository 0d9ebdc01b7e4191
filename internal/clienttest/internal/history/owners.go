package history

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TwoOwners is a partition or a record that two members of a group hold at once.
const TwoOwners Kind = "two owners"

const (
	// revocationRounds is how many heartbeats a member takes to give up a partition.
	revocationRounds = 3
	// stableWithin is when a group counts as stuck. It allows for a session to expire.
	stableWithin = 15 * time.Second
)

// StartOwners starts a group with the consumer protocol (KIP-848) whose members are slow to give
// up partitions. Whenever the group is stable, one member leaves and a new one joins.
func (w *Workload) StartOwners(t testing.TB) {
	t.Helper()
	g := &owners{input: w.input, latest: map[int32]string{}, stable: time.Now()}
	for range consumers {
		m := &member{newClient: w.newClient, group: w.input.name + "-owners", topic: w.input.name}
		g.members = append(g.members, &owner{member: m})
	}
	t.Cleanup(func() {
		w.shutDown()
		for _, m := range g.members {
			m.disconnect()
		}
	})
	w.Repeat("owners", g.act)
}

// owners sends the heartbeats of all members in turn, so that their order is known.
type owners struct {
	input   topic
	members []*owner
	// latest holds, by partition, the ID of the member that it was last given to.
	latest map[int32]string
	stable time.Time
}

type owner struct {
	*member
	// held is what the member consumes. It exceeds assigned during a revocation.
	held, assigned []int32
	revoking       int // rounds
}

func (g *owners) act(ctx context.Context, _ *kgo.Client) error {
	held, stable := 0, true
	for _, m := range g.members {
		if err := g.heartbeat(ctx, m); err != nil {
			return err
		}
		held, stable = held+len(m.held), stable && len(m.held) > 0 && len(m.held) == len(m.assigned)
	}
	if stable && held == partitions {
		leaving := g.members[0]
		g.members, g.stable = append(g.members[1:], leaving), time.Now()
		leaving.epoch = -1
		err := leaving.heartbeat(ctx) // After an error, its session expires.
		leaving.epoch = 0
		return err
	}
	if since := time.Since(g.stable); since > stableWithin {
		return fmt.Errorf("the group has not been stable for %v", since)
	}
	return nil
}

func (g *owners) heartbeat(ctx context.Context, m *owner) error {
	if m.epoch == 0 { // A new ID keeps a late request from resetting the member.
		m.id, m.held, m.assigned = uuid.NewString(), nil, nil
	}
	if len(m.held) == len(m.assigned) {
		m.revoking = 0
	} else if m.revoking++; m.revoking == revocationRounds {
		m.held, m.revoking = slices.Clone(m.assigned), 0
	}
	m.owned = nil
	if len(m.held) > 0 {
		m.owned = []kmsg.ConsumerGroupHeartbeatRequestTopic{{TopicID: g.input.id, Partitions: m.held}}
	}
	if err := m.heartbeat(ctx); err != nil {
		return err
	}
	// The response proves that the member has been in the group all along.
	for _, partition := range m.held {
		if g.latest[partition] != m.id {
			return anomalyf(TwoOwners, "partition %d was given to %s before %s gave it up", partition, g.latest[partition], m.id)
		}
	}
	m.assigned = nil
	for _, assigned := range m.owned { // The response to a request with all fields has the assignment.
		m.assigned = assigned.Partitions
	}
	for _, partition := range m.assigned {
		if !slices.Contains(m.held, partition) {
			m.held, g.latest[partition] = append(m.held, partition), m.id
		}
	}
	return nil
}
