package host

import (
	"cmp"
	"context"
	"encoding/base64"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/assignor"
	"github.com/iggykafka/gateway/coordinator/consumer"
	"github.com/iggykafka/gateway/coordinator/group"
)

var _ coordinator.ConsumerGroups = (*Host)(nil)

// WithAssignors adds assignors for consumer groups. One with the name of a built-in
// assignor replaces it.
func WithAssignors(assignors ...assignor.Assignor) Option {
	return func(h *Host) {
		for _, a := range assignors {
			h.env.Assignors[a.Name()] = a
		}
	}
}

// WithGroupSettings lets settings differ between groups.
func WithGroupSettings(s coordinator.GroupSettings) Option { return func(h *Host) { h.settings = s } }

// WithFirstEpoch sets the source of the epoch at which each new consumer group starts. It is
// called from many goroutines, and must return a positive number. Nil starts every group at 1.
func WithFirstEpoch(next func() int32) Option { return func(h *Host) { h.env.FirstEpoch = next } }

func builtInAssignors() map[string]assignor.Assignor {
	return map[string]assignor.Assignor{
		assignor.Uniform{}.Name(): assignor.Uniform{},
		assignor.Range{}.Name():   assignor.Range{},
	}
}

// ConsumerHeartbeat implements [coordinator.ConsumerGroups].
func (c *Host) ConsumerHeartbeat(ctx context.Context, r coordinator.ConsumerHeartbeatRequest) coordinator.ConsumerHeartbeatResult {
	if refusal := consumer.Check(&c.env, r); refusal.Code != coordinator.None {
		return refusal.ConsumerHeartbeatResult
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
	result, saved := c.heartbeat(&h)
	if result.Code == coordinator.CoordinatorNotAvailable {
		c.sweep()
		result, saved = c.heartbeat(&h)
	}
	if result.Code != coordinator.None {
		return result
	}
	if saved != nil {
		select {
		case ok := <-saved:
			// A member that has left is gone, whether or not that is stored yet.
			if !ok && r.Epoch >= 0 {
				return coordinator.ConsumerHeartbeatResult{Code: coordinator.CoordinatorNotAvailable, Message: "The group's state could not be saved."}
			}
		case <-ctx.Done():
			return coordinator.ConsumerHeartbeatResult{Code: coordinator.NotCoordinator}
		}
	}
	if r.Epoch >= 0 {
		result.HeartbeatInterval = interval
	}
	return result
}

// heartbeat makes one attempt. If the result must wait for a save, the channel
// reports whether that succeeded.
func (c *Host) heartbeat(h *consumer.Heartbeat) (coordinator.ConsumerHeartbeatResult, <-chan bool) {
	r := h.Request
	e, refusal := c.lockForHeartbeat(h)
	if e == nil {
		return refusal, nil
	}
	if pattern := e.machine.PatternToMatch(c.clock.Now(), r); pattern != "" && pattern != h.Pattern && r.Match != nil {
		c.release(e, e.machine.Mark(), group.Usage{}, nil)
		matched, err := r.Match(pattern)
		if err != nil {
			return consumer.InvalidPattern(pattern, err).ConsumerHeartbeatResult, nil
		}
		h.Pattern, h.Matched = pattern, matched
		if e, refusal = c.lockForHeartbeat(h); e == nil {
			return refusal, nil
		}
	}
	before := e.machine.Mark()
	response, effects := e.machine.Heartbeat(c.clock.Now(), *h)
	defer e.mu.Unlock()
	c.settle(e, before, group.Usage{}, effects)
	if !response.Unsaved {
		return response.ConsumerHeartbeatResult, nil
	}
	return response.ConsumerHeartbeatResult, e.saves.await()
}

// lockForHeartbeat returns the locked entry of the request's group, or nil and the
// response. Only a member that joins creates a group.
func (c *Host) lockForHeartbeat(h *consumer.Heartbeat) (*entry, coordinator.ConsumerHeartbeatResult) {
	id := h.Request.Group
	if h.Request.Epoch == coordinator.JoinEpoch {
		return c.create(id), coordinator.ConsumerHeartbeatResult{
			Code: coordinator.CoordinatorNotAvailable, Message: "The coordinator has reached groups.max_groups.",
		}
	}
	if e := c.lookup(id); e != nil {
		return e, coordinator.ConsumerHeartbeatResult{}
	}
	response, _ := c.machine(id).Heartbeat(c.clock.Now(), *h)
	return nil, response.ConsumerHeartbeatResult
}

// DescribeConsumers implements [coordinator.ConsumerGroups].
func (c *Host) DescribeConsumers(ctx context.Context, ids []string, b coordinator.ConsumerBill) ([]coordinator.ConsumerDescription, error) {
	price := func(g *consumer.Group) int64 { return b.Price(g.ConsumerLengths()) }
	describeOne := func(e *entry) coordinator.ConsumerDescription { return e.machine.DescribeConsumer() }
	return describe(ctx, c, ids, b.Limit, b.Reserve, lockedFormat[coordinator.ConsumerDescription]{c, price, describeOne})
}

// CheckFetch implements [coordinator.ConsumerGroups].
func (c *Host) CheckFetch(_ context.Context, id, memberID string, epoch int32) (code coordinator.Code) {
	c.Inspect(id, func(g *consumer.Group) { code = g.CheckFetch(memberID, epoch) })
	return code
}
