package host

import (
	"context"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/internal/group"
)

// This file has the host's methods for the classic group protocol. Each one locks the group's
// entry, which holds its lock and its state machine, and passes the request to that machine as an
// event. Join and Sync first reserve the capacity that the request may need, and pass it in the
// event's Room field. The result is a pendingCall, which holds either the response (an "effect") or
// a channel on which to wait for it. A call number ties each response to its request.

// Join handles JoinGroup; see [coordinator.Joiner].
func (c *Host) Join(ctx context.Context, r coordinator.JoinRequest) (result coordinator.JoinResult) {
	defer c.reportIfUnknown(r.Group, r.MemberID, &result.Code)
	if code := group.CheckJoin(&c.cfg, r); code != coordinator.None {
		return coordinator.JoinResult{Code: code, MemberID: r.MemberID}
	}
	if r.InstanceID != nil { // the member ID of any other client may be one that it has just been given
		c.settleUnconfirmed(r.Group, r.MemberID)
	}
	memberID, join := r.MemberID, group.Join{Request: r}
	if memberID == "" {
		join.NewID = c.newID(r)
	}
	// If a capacity limit is reached, remove the expired members of all groups and try once more.
	pending := c.join(join)
	if pending.refusedBy() != "" {
		c.sweepExpired()
		pending = c.join(join)
		c.limits.report(ctx, r.Group, pending.refusedBy())
	}
	// Only the member ID is used from here on, so the request's memory can be freed during the wait.
	if eff, ok := c.wait(ctx, pending); ok {
		return eff.Join
	}
	return coordinator.JoinResult{Code: coordinator.NotCoordinator, MemberID: memberID}
}

// join makes one attempt at a Join. Only a new member may create the group. The result holds either
// the response or the channel on which it will arrive.
func (c *Host) join(join group.Join) pendingCall {
	r := join.Request
	var e *entry
	var reached limit
	if r.MemberID != "" {
		if e = c.lockGroup(r.Group); e == nil {
			return c.respondAbsent(r.Group, join)
		}
	} else if e, reached = c.lockOrCreateGroup(r.Group); e == nil {
		refusal := coordinator.JoinResult{Code: coordinator.CoordinatorNotAvailable}
		return pendingCall{ready: true, effect: group.Effect{Join: refusal}, notCreated: reached}
	}
	if r.MemberID == "" {
		c.convertEmptyToClassic(e) // a classic member may take over an empty streams group
	}
	e.cached.Store(nil) // a join can change the group's cached DescribeGroups result
	// Cost is the most that the request can add, in members and bytes. If that exceeds the limits for
	// all groups, reserve returns zero, and the group refuses a request that would make it grow.
	join.Room = c.totals.reserve(&c.cfg, join.Cost())
	return c.stepAndUnlock(e, join.Room, func(n group.Call) group.Event { join.Call = n; return join })
}

// Sync handles SyncGroup; see [coordinator.Syncer].
func (c *Host) Sync(ctx context.Context, r coordinator.SyncRequest) (result coordinator.SyncResult) {
	defer c.reportIfUnknown(r.Group, r.MemberID, &result.Code)
	c.settleUnconfirmed(r.Group, r.MemberID)
	pending := c.sync(r)
	if pending.refusedBy() != "" {
		c.sweepExpired()
		pending = c.sync(r)
		c.limits.report(ctx, r.Group, pending.refusedBy())
	}
	if eff, ok := c.wait(ctx, pending); ok {
		return eff.Sync
	}
	return coordinator.SyncResult{Code: coordinator.NotCoordinator}
}

// sync makes one attempt at a Sync.
func (c *Host) sync(r coordinator.SyncRequest) pendingCall {
	sync := group.Sync{Request: r}
	e := c.lockGroup(r.Group)
	if e == nil {
		return c.respondAbsent(r.Group, sync)
	}
	sync.Room = c.totals.reserve(&c.cfg, sync.Cost())
	return c.stepAndUnlock(e, sync.Room, func(n group.Call) group.Event { sync.Call = n; return sync })
}

// Heartbeat refreshes a session; see [coordinator.Heartbeater].
func (c *Host) Heartbeat(ctx context.Context, r coordinator.HeartbeatRequest) (code coordinator.Code) {
	defer c.reportIfUnknown(r.Group, r.MemberID, &code)
	c.settleUnconfirmed(r.Group, r.MemberID)
	return c.applyImmediate(ctx, r.Group, func(n group.Call) group.Event { return group.Heartbeat{Call: n, Request: r} }).Code
}

// Leave removes members; see [coordinator.Leaver].
func (c *Host) Leave(ctx context.Context, id string, identities []coordinator.Identity) (coordinator.Code, []coordinator.Code) {
	eff := c.applyImmediate(ctx, id, func(n group.Call) group.Event { return group.Leave{Call: n, Identities: identities} })
	return eff.Code, eff.Codes
}

// CheckCommit is the membership check of a commit; see [coordinator.CommitChecker]. If groups
// are persistent, a commit by a non-member (generation -1) creates a missing group.
func (c *Host) CheckCommit(ctx context.Context, r coordinator.HeartbeatRequest) (code coordinator.Code) {
	if r.Commit == nil || !r.Commit.Transactional { // otherwise the response goes to a producer
		defer c.reportIfUnknown(r.Group, r.MemberID, &code)
	}
	c.settleUnconfirmed(r.Group, r.MemberID)
	if c.persister != nil && r.Generation < 0 {
		pending := c.commitByNonMember(r)
		if pending.refusedBy() != "" {
			c.sweepExpired()
			pending = c.commitByNonMember(r)
			c.limits.report(ctx, r.Group, pending.refusedBy())
		}
		return pending.effect.Code
	}
	return c.applyImmediate(ctx, r.Group, func(n group.Call) group.Event { return group.CheckCommit{Call: n, Request: r} }).Code
}

// commitByNonMember makes one attempt at a commit by a non-member, which may create its group.
func (c *Host) commitByNonMember(r coordinator.HeartbeatRequest) pendingCall {
	commit := group.CheckCommit{Request: r}
	if e := c.lockGroup(r.Group); e != nil {
		return c.stepAndUnlock(e, group.Usage{}, func(n group.Call) group.Event { commit.Call = n; return commit })
	}
	refusal := group.Effect{Code: coordinator.CoordinatorNotAvailable}
	reserved := c.totals.reserve(&c.cfg, commit.Cost())
	if reserved.Bytes == 0 {
		return pendingCall{ready: true, effect: refusal}
	}
	e, reached := c.lockOrCreateGroup(r.Group)
	if e == nil {
		c.totals.add(group.Usage{Bytes: -reserved.Bytes}) // gives the reservation back
		return pendingCall{ready: true, effect: refusal, notCreated: reached}
	}
	return c.stepAndUnlock(e, reserved, func(n group.Call) group.Event { commit.Call = n; return commit })
}

// applyImmediate applies an event that never waits for other members, such as a heartbeat.
// newEvent builds the event from a call number. The call may still wait for the resulting state to
// be saved, and returns NotCoordinator if ctx ends first.
func (c *Host) applyImmediate(ctx context.Context, id string, newEvent func(group.Call) group.Event) group.Effect {
	if e := c.lockGroup(id); e != nil {
		pending := c.stepAndUnlock(e, group.Usage{}, newEvent)
		if pending.ready {
			return pending.effect
		}
		select {
		case eff := <-pending.response:
			return eff
		case <-ctx.Done():
			return group.Effect{Code: coordinator.NotCoordinator}
		}
	}
	return c.respondAbsent(id, newEvent(0)).effect
}

// respondAbsent responds to an event for a group that does not exist, by applying it to an empty group.
func (c *Host) respondAbsent(id string, event group.Event) pendingCall {
	effects := c.newMachine(id).Step(c.clock.Now(), event)
	return pendingCall{ready: true, effect: effects[0]}
}

// wait returns the response to a call, or false if ctx ends first, in which case the group
// gets a Disconnect event. A response that races with the cancellation is still returned,
// because the group has acted on it.
func (c *Host) wait(ctx context.Context, pending pendingCall) (group.Effect, bool) {
	if pending.ready {
		return pending.effect, true
	}
	select {
	case eff := <-pending.response:
		return eff, true
	case <-ctx.Done():
	}
	e := pending.entry
	c.lockEntry(e)
	if _, waiting := e.waiting[pending.call]; !waiting { // the response raced with the cancellation
		e.mu.Unlock()
		return <-pending.response, true
	}
	delete(e.waiting, pending.call)
	// finishAndUnlock compares the group with these stats to update the host's totals. The zero
	// Usage says that no capacity was reserved.
	before := e.stats()
	c.finishAndUnlock(e, before, group.Usage{}, e.machine.Step(c.clock.Now(), group.Disconnect{Call: pending.call}))
	return group.Effect{}, false
}
