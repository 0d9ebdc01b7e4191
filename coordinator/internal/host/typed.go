package host

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/internal/codec"
	"github.com/iggykafka/gateway/coordinator/internal/consumer"
	"github.com/iggykafka/gateway/coordinator/internal/group"
	"github.com/iggykafka/gateway/coordinator/internal/machine"
	"github.com/iggykafka/gateway/internal/groups/groupconfig"
	"github.com/iggykafka/gateway/internal/storage/format"
)

// This file has the generic code for share groups and streams groups: it creates and restores their
// state machines, and applies heartbeats and describe requests to them. Classic and consumer groups
// share one machine, [consumer.Group], and have their own code.
//
// The host keeps an entry for each group, with its lock and its state machine. A machine is Idle if
// it has no members, and Empty if it has no persistent state either, so that the group does not
// exist. The host's totals count the members and memory of all groups, to enforce the limits.

// groupType describes the share or the streams group type. The map groupTypes has both, by name.
type groupType struct {
	name string
	// create returns a group without members.
	create func(id string, env machine.Env) machine.Machine
	// restore decodes the part of a snapshot that follows the type's name. It records errors in r.
	restore func(id string, env machine.Env, r *codec.Reader, now time.Time) machine.Machine
	// commitsOffsets means that members commit offsets as classic members do. An empty classic
	// group is then converted to this type when a member of this type joins, and vice versa.
	commitsOffsets bool
}

// typeOf returns the type of a group, or "" if the group does not exist.
func typeOf(m machine.Machine) string {
	if m.Empty() {
		return ""
	}
	return m.List().GroupType()
}

// classicOf returns the classic group in a machine, or nil.
func classicOf(m machine.Machine) *group.Group {
	if g, ok := m.(*consumer.Group); ok {
		return g.Classic()
	}
	return nil
}

// machineEnv returns the configuration and callbacks for a share or streams state machine. They
// are copied from the Env of consumer groups, in which the field Persistent is named Keep.
func (c *Host) machineEnv() machine.Env {
	return machine.Env{Config: c.env.Config, Persistent: c.env.Keep, FirstEpoch: c.env.FirstEpoch, Reserve: c.env.Reserve, OnOverdue: c.env.OnOverdue}
}

// restore decodes a group's saved state. The snapshot of a share or streams group begins with the
// byte TypedSnapshot and the type's name. Any other is that of a classic or consumer group.
func (c *Host) restore(id string, snapshot []byte) (machine.Machine, error) {
	if err := format.GroupSnapshot.Check(snapshot); err != nil {
		return nil, err
	}
	if len(snapshot) == 0 || snapshot[0] != machine.TypedSnapshot {
		return consumer.Restore(id, &c.env, snapshot, c.clock.Now())
	}
	r := codec.NewReader(snapshot[1:])
	name := r.Text()
	if r.Err() != nil {
		return nil, r.Err()
	}
	t, known := groupTypes[name]
	if !known {
		return nil, fmt.Errorf("%w of the gateway (group type %q): upgrade the gateway", format.ErrNewer, name)
	}
	g := t.restore(id, c.machineEnv(), r, c.clock.Now())
	return g, r.Err()
}

// replace gives a locked entry a new state machine. before is the group's stats from the start of
// the request. replace returns those stats adjusted for the new machine, so that comparing them
// with the stats afterwards still updates the totals correctly.
func (e *entry) replace(next machine.Machine, before group.Mark) group.Mark {
	before.Rebalances -= e.stats().Rebalances // the new machine counts from 0
	e.machine = next
	return before
}

// convertEmptyToClassic converts a locked streams group without members into a classic group, so
// that a classic member can join and use its committed offsets. A share group has no such offsets,
// and is not converted.
func (c *Host) convertEmptyToClassic(e *entry) {
	c.tickShareOrStreams(e)
	if groupTypes[e.machine.List().Type].commitsOffsets && e.machine.Idle() {
		next := c.newMachine(e.id)
		// Import initializes the classic group, and carries over the time since which it has been empty.
		next.Classic().Import(group.Handover{ProtocolType: coordinator.TypeConsumer, EmptySince: e.machine.EmptySince()}, c.clock.Now())
		c.updateTotals(e, e.replace(next, e.stats()), group.Usage{}) // Usage{}: no capacity was reserved
	}
}

// tickShareOrStreams applies the timeouts of a locked share or streams group, and does nothing for
// other types. It is called before a request is applied: if all members have expired and the group
// is not persistent, the group ceases to exist, and its ID is free for another type.
func (c *Host) tickShareOrStreams(e *entry) {
	if _, classicOrConsumer := e.machine.(*consumer.Group); !classicOrConsumer {
		before := e.stats()
		e.machine.Tick(c.clock.Now()) // returns no responses, because no request waits in these types
		c.updateTotals(e, before, group.Usage{})
	}
}

// timeouts returns the session timeout and the heartbeat interval of a group.
func (c *Host) timeouts(id string, t groupconfig.Timeouts) (session, heartbeat time.Duration) {
	// t.In reads the two values from the configs that are set on the group.
	session, heartbeat = t.In(groupconfig.Of(c.settings, id), c.cfg)
	return cmp.Or(session, c.cfg.ConsumerSessionTimeout), cmp.Or(heartbeat, c.cfg.ConsumerHeartbeatInterval)
}

// applyHeartbeat applies a heartbeat to the group with the given ID, and waits for any save that the
// response depends on. The group must have type t, whose state machine has the Go type M. A missing
// group is created only if epoch is the join epoch.
//
// step does the protocol's own work. It runs under the group's lock, after the group's timeouts
// have been applied. If it fails for lack of capacity, the expired members of all groups are
// removed, and step runs once more.
func applyHeartbeat[M machine.Machine](
	ctx context.Context, c *Host, t groupType, id string, epoch int32, step func(g M, now time.Time) machine.Outcome,
) machine.Outcome {
	c.MakeRoom() // as in [Host.ConsumerHeartbeat]
	outcome, saved := attemptHeartbeat(c, t, id, epoch, step)
	if outcome.Code == coordinator.CoordinatorNotAvailable {
		c.sweepExpired()
		outcome, saved = attemptHeartbeat(c, t, id, epoch, step)
		c.limits.report(ctx, id, limit(outcome.Message))
	}
	if outcome.Code != coordinator.None {
		return outcome
	}
	return awaitSave(ctx, saved, epoch)
}

// awaitSave waits for the save that a heartbeat depends on, if there is one.
func awaitSave(ctx context.Context, saved <-chan bool, epoch int32) machine.Outcome {
	if saved == nil {
		return machine.Outcome{}
	}
	select {
	case ok := <-saved:
		// A negative epoch means that the member is leaving, which succeeds even if the save fails.
		if !ok && epoch >= 0 {
			return machine.Refuse(coordinator.CoordinatorNotAvailable, "The group's state could not be saved.")
		}
		return machine.Outcome{}
	case <-ctx.Done():
		return machine.Outcome{Code: coordinator.NotCoordinator}
	}
}

// attemptHeartbeat makes one attempt at a heartbeat. If the response must wait for a save, the
// channel reports whether that succeeded.
func attemptHeartbeat[M machine.Machine](
	c *Host, t groupType, id string, epoch int32, step func(M, time.Time) machine.Outcome,
) (outcome machine.Outcome, saved <-chan bool) {
	joins := epoch == coordinator.JoinEpoch
	e := c.lockGroup(id)
	if e == nil && !joins {
		return c.respondUnknownGroup(id, epoch), nil
	} else if e == nil {
		var reached limit
		if e, reached = c.lockOrCreateGroup(id); e == nil {
			return machine.Refuse(coordinator.CoordinatorNotAvailable, "%s", reached), nil
		}
	}
	defer e.mu.Unlock()
	before, now := e.stats(), c.clock.Now()
	effects := e.machine.Tick(now)
	var unused group.Usage // capacity that a discarded new group has reserved
	// A classic group without members has nothing but its committed offsets. It may be converted
	// to type t if groups of that type commit offsets too.
	convertible := t.commitsOffsets && classicOf(e.machine) != nil && e.machine.Idle()
	switch g, hasType := e.machine.(M); {
	case hasType && !g.Empty(): // the group exists, and has type t
		outcome = step(g, now)
	case !joins && e.machine.Empty():
		outcome = c.respondUnknownGroup(id, epoch)
	case !joins && convertible: // only the group's offsets have survived a restart
		outcome = noMembers(id)
	case e.machine.Empty(), convertible: // a member joins: create the group, and keep it if the join succeeds
		created := t.create(id, c.machineEnv())
		if outcome = step(created.(M), now); outcome.Code == coordinator.None {
			before = e.replace(created, before)
		} else {
			unused = created.Reserved()
		}
	default:
		outcome = machine.WrongType(id, t.name)
	}
	c.afterStep(e, before, unused, effects) // updates the totals and the timer, and queues any save
	if outcome.Code == coordinator.None && outcome.AwaitSave {
		saved = e.saves.await()
	}
	return outcome, saved
}

// respondUnknownGroup responds to a member of a group that does not exist. Clients treat Kafka's
// GROUP_ID_NOT_FOUND as fatal. But even a persistent group is missing after a change of coordinator, a restore or a
// failover to a replica, and its members must then rejoin. So only a member that is leaving gets that code.
func (c *Host) respondUnknownGroup(id string, epoch int32) machine.Outcome {
	if c.persister != nil && epoch < 0 {
		return machine.Refuse(coordinator.GroupIDNotFound, "Group %s not found.", id)
	}
	return noMembers(id)
}

// noMembers returns UNKNOWN_MEMBER_ID, which makes the sender of a heartbeat rejoin.
func noMembers(id string) machine.Outcome {
	return machine.Refuse(coordinator.UnknownMemberID, "Group %s has no members.", id)
}

// absentBytes is the size of the description of a group that has another type or does
// not exist. It excludes the group ID.
const absentBytes = 256

// describeAs describes groups within the size budget. For a group whose state machine has the
// Go type M, size estimates the description and describeOne builds it. For any other group,
// describeOther builds it from the group's type, which is "" if the group does not exist.
func describeAs[M machine.Machine, D any](
	ctx context.Context, c *Host, ids []string, budget coordinator.Budget,
	size func(M) int64, describeOne func(M) D, describeOther func(id, groupType string) D,
) ([]D, error) {
	sizeOf := func(e *entry) int64 {
		if g, ok := e.machine.(M); ok && !g.Empty() {
			return size(g)
		}
		return absentBytes + 2*int64(len(e.id)) // the ID is repeated in the error message
	}
	copyOf := func(e *entry) D {
		if g, ok := e.machine.(M); ok && !g.Empty() {
			return describeOne(g)
		}
		return describeOther(e.id, typeOf(e.machine))
	}
	return describe(ctx, c, ids, budget.Limit, budget.Reserve, lockingDescriber[D]{c, sizeOf, copyOf})
}
