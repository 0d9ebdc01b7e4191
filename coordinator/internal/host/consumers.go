package host

import (
	"cmp"
	"context"
	"encoding/base64"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/assignor"
	"github.com/iggykafka/gateway/coordinator/internal/consumer"
	"github.com/iggykafka/gateway/coordinator/internal/group"
	"github.com/iggykafka/gateway/coordinator/internal/machine"
	"github.com/iggykafka/gateway/internal/groups/groupconfig"
)

// This file serves the consumer group protocol (KIP-848). The host keeps one entry for each group,
// which holds the group's lock and its state machine.

var _ coordinator.ConsumerGroups = (*Host)(nil)

// WithAssignors adds assignors for consumer groups. An assignor that has the name of a
// built-in one replaces that one.
func WithAssignors(assignors ...assignor.Assignor) Option {
	return func(h *Host) {
		for _, a := range assignors {
			h.env.Assignors[a.Name()] = a
		}
	}
}

// WithGroupSettings sets the source of per-group configs, which override the host's defaults.
func WithGroupSettings(s coordinator.GroupSettings) Option { return func(h *Host) { h.settings = s } }

// WithFirstEpoch sets the source of the epoch at which each new consumer group starts. next is
// called from many goroutines, and must return a positive number. If it is nil, groups start at 1.
func WithFirstEpoch(next func() int32) Option { return func(h *Host) { h.env.FirstEpoch = next } }

func builtInAssignors() map[string]assignor.Assignor {
	return map[string]assignor.Assignor{
		assignor.Uniform{}.Name(): assignor.Uniform{},
		assignor.Range{}.Name():   assignor.Range{},
	}
}

// ConsumerHeartbeat implements [coordinator.ConsumerGroups].
func (c *Host) ConsumerHeartbeat(ctx context.Context, r coordinator.ConsumerHeartbeatRequest) (result coordinator.ConsumerHeartbeatResult) {
	defer c.reportIfUnknown(r.Group, r.MemberID, &result.Code)
	if refusal := consumer.Check(&c.env, r); refusal.Code != coordinator.None {
		return refusal.ConsumerHeartbeatResult
	}
	if r.Epoch != coordinator.JoinEpoch {
		c.settleUnconfirmed(r.Group, r.MemberID)
	}
	if r.MemberID == "" {
		id := uuid.New()
		r.MemberID = base64.RawURLEncoding.EncodeToString(id[:])
	}
	session, interval := c.cfg.ConsumerSessionTimeout, c.cfg.ConsumerHeartbeatInterval
	if c.settings != nil {
		ownSession, ownInterval := c.settings.ConsumerTimeouts(r.Group)
		session, interval = cmp.Or(ownSession, session), cmp.Or(ownInterval, interval)
	}
	h := consumer.Heartbeat{Request: r, SessionTimeout: session}
	h.AssignmentInterval = groupconfig.ConsumerAssignmentInterval.In(groupconfig.Of(c.settings, r.Group))
	c.MakeRoom() // new partitions that do not fit stay unassigned without a refusal, so no sweep would follow
	result, saved := c.heartbeat(&h)
	if result.Code == coordinator.CoordinatorNotAvailable { // a limit on groups, members or memory was hit
		c.sweepExpired() // frees the capacity that expired members of all groups still hold
		result, saved = c.heartbeat(&h)
		c.limits.report(ctx, r.Group, limit(result.Message))
	}
	if result.Code != coordinator.None {
		return result
	}
	// Wait for any save that the response depends on. A negative epoch means that the member is
	// leaving, which succeeds even if the save fails.
	if failure := awaitSave(ctx, saved, r.Epoch); failure.Code != coordinator.None {
		return consumerRefusal(failure)
	}
	if r.Epoch >= 0 { // a member that leaves gets no interval
		result.HeartbeatInterval = interval
	}
	return result
}

func consumerRefusal(o machine.Outcome) coordinator.ConsumerHeartbeatResult {
	return coordinator.ConsumerHeartbeatResult{Code: o.Code, Message: o.Message}
}

// heartbeat makes one attempt to apply a ConsumerGroupHeartbeat request. The channel is nil unless
// the response must wait until the group is saved. It then reports whether the save succeeded.
func (c *Host) heartbeat(h *consumer.Heartbeat) (coordinator.ConsumerHeartbeatResult, <-chan bool) {
	r := h.Request
	e, g, refusal := c.lockForHeartbeat(h)
	if e == nil {
		return refusal, nil
	}
	// Matching a regular expression against all topics is slow, so the group is unlocked meanwhile.
	if pattern := g.PatternToMatch(c.clock.Now(), r); pattern != "" && pattern != h.Pattern && r.Match != nil {
		c.unlockUnchanged(e)
		matched, err := r.Match(pattern)
		if err != nil {
			return consumer.InvalidPattern(pattern, err).ConsumerHeartbeatResult, nil
		}
		h.Pattern, h.Matched = pattern, matched
		if e, g, refusal = c.lockForHeartbeat(h); e == nil {
			return refusal, nil
		}
	}
	before := e.stats()
	response, effects := g.Heartbeat(c.clock.Now(), *h)
	defer e.mu.Unlock()
	// Update the totals, and queue a save if the group has changed.
	c.afterStep(e, before, group.Usage{}, effects) // Usage{}: no capacity was reserved in advance
	if !response.Unsaved {                         // the response depends on no unsaved change
		return response.ConsumerHeartbeatResult, nil
	}
	return response.ConsumerHeartbeatResult, e.saves.await()
}

// lockForHeartbeat returns the locked entry of the request's group and its state machine, or
// nil and an error response. Only a member that joins creates a group.
func (c *Host) lockForHeartbeat(h *consumer.Heartbeat) (*entry, *consumer.Group, coordinator.ConsumerHeartbeatResult) {
	id, joins := h.Request.Group, h.Request.Epoch == coordinator.JoinEpoch
	e := c.lockGroup(id)
	if e == nil && !joins {
		// The group does not exist. A temporary empty one supplies the response.
		response, _ := c.newMachine(id).Heartbeat(c.clock.Now(), *h)
		return nil, nil, response.ConsumerHeartbeatResult
	} else if e == nil {
		var reached limit
		if e, reached = c.lockOrCreateGroup(id); e == nil {
			return nil, nil, consumerRefusal(machine.Refuse(coordinator.CoordinatorNotAvailable, "%s", reached))
		}
	}
	// The ID may belong to a share or streams group. Apply that group's timeouts first: if all its
	// members have expired, it may cease to exist, which frees the ID for a consumer group.
	c.tickShareOrStreams(e)
	g, ok := e.machine.(*consumer.Group) // the state machine of both classic and consumer groups
	if !ok {
		c.unlockUnchanged(e)
		return nil, nil, consumerRefusal(machine.WrongType(id, coordinator.TypeConsumer))
	}
	return e, g, coordinator.ConsumerHeartbeatResult{}
}

// DescribeConsumers implements [coordinator.ConsumerGroups]. budget limits the size of the
// response, and budget.Price computes the size of one group from the lengths of its fields.
func (c *Host) DescribeConsumers(ctx context.Context, ids []string, budget coordinator.DescribeConsumersBudget) ([]coordinator.ConsumerDescription, error) {
	sizeOf := func(e *entry) int64 {
		if g, ok := e.machine.(*consumer.Group); ok {
			return budget.Price(g.ConsumerLengths())
		}
		return budget.Price(coordinator.ConsumerLengths{Group: e.id, Type: typeOf(e.machine), State: coordinator.Dead})
	}
	describeOne := func(e *entry) coordinator.ConsumerDescription {
		if g, ok := e.machine.(*consumer.Group); ok {
			return g.DescribeConsumer()
		}
		return coordinator.ConsumerDescription{Group: e.id, Type: typeOf(e.machine), State: coordinator.Dead}
	}
	return describe(ctx, c, ids, budget.Limit, budget.Reserve, lockingDescriber[coordinator.ConsumerDescription]{c, sizeOf, describeOne})
}

// CheckFetch implements [coordinator.ConsumerGroups].
func (c *Host) CheckFetch(_ context.Context, id, memberID string, epoch int32) coordinator.Code {
	e := c.lockGroup(id)
	if e == nil {
		return coordinator.None
	}
	c.tickShareOrStreams(e) // applies the timeouts of a share or streams group
	defer c.unlockUnchanged(e)
	return e.machine.CheckFetch(memberID, epoch)
}
