package host

import (
	"context"
	"time"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/internal/codec"
	"github.com/iggykafka/gateway/coordinator/internal/group"
	"github.com/iggykafka/gateway/coordinator/internal/machine"
	"github.com/iggykafka/gateway/coordinator/internal/share"
	"github.com/iggykafka/gateway/internal/groups/groupconfig"
)

// This file connects share groups (KIP-932) to the host. Package share has their state machine, and
// typed.go has the locking and saving that they have in common with streams groups.

var _ coordinator.ShareGroups = (*Host)(nil)

var shareType = groupType{
	name:   coordinator.TypeShare,
	create: func(id string, env machine.Env) machine.Machine { return share.New(id, env) },
	restore: func(id string, env machine.Env, r *codec.Reader, now time.Time) machine.Machine {
		return share.Restore(id, env, r, now)
	},
}

// ShareHeartbeat implements [coordinator.ShareGroups].
func (c *Host) ShareHeartbeat(ctx context.Context, r coordinator.ShareHeartbeatRequest) coordinator.ShareHeartbeatResult {
	if r.Epoch != coordinator.JoinEpoch {
		c.settleUnconfirmed(r.Group, r.MemberID)
	}
	session, interval := c.timeouts(r.Group, groupconfig.ShareTimeouts)
	// groupconfig.Of returns the configs that are set on the group. The method In reads the
	// assignment interval from them, or returns its default.
	h := share.Heartbeat{
		Request: r, SessionTimeout: session, AssignmentInterval: groupconfig.ShareAssignmentInterval.In(groupconfig.Of(c.settings, r.Group)),
	}
	var response share.Response
	outcome := share.Check(&c.cfg, r)
	if outcome.Code == coordinator.None {
		outcome = applyHeartbeat(ctx, c, shareType, r.Group, r.Epoch, func(g *share.Group, now time.Time) machine.Outcome {
			response = g.Heartbeat(now, h)
			return response.Outcome
		})
	}
	switch {
	case outcome.Code != coordinator.None:
		return coordinator.ShareHeartbeatResult{Code: outcome.Code, Message: outcome.Message}
	case r.Epoch == coordinator.LeaveEpoch:
		interval = 0 // a member that has left sends no more heartbeats
	}
	return coordinator.ShareHeartbeatResult{Epoch: response.Epoch, HeartbeatInterval: interval, Assignment: response.Assignment}
}

// DescribeShareGroups implements [coordinator.ShareGroups].
func (c *Host) DescribeShareGroups(ctx context.Context, ids []string, budget coordinator.Budget) ([]coordinator.ShareDescription, error) {
	return describeAs(ctx, c, ids, budget, (*share.Group).DescriptionSize, (*share.Group).Describe,
		func(id, groupType string) coordinator.ShareDescription {
			return coordinator.ShareDescription{Group: id, Type: groupType, State: coordinator.Dead}
		})
}

// CheckShareGroupEmpty implements [coordinator.ShareGroups]. It checks that a share group has no
// members. If create is true and groups are persistent, it creates a missing group.
func (c *Host) CheckShareGroupEmpty(ctx context.Context, id string, create bool) (coordinator.Code, string) {
	if id == "" || len(id) > codec.MaxString {
		return coordinator.InvalidGroupID, ""
	}
	// The check runs as if it were a heartbeat, to reuse the lookup, creation and saving of the
	// group. The epoch only selects what happens if the group does not exist: JoinEpoch creates it,
	// and LeaveEpoch returns an error without calling the function below.
	epoch := coordinator.LeaveEpoch
	if create && c.persister != nil { // only a host that saves its groups keeps empty ones
		epoch = coordinator.JoinEpoch
	}
	outcome := applyHeartbeat(ctx, c, shareType, id, epoch, func(g *share.Group, now time.Time) machine.Outcome {
		switch {
		case !g.Idle(): // the group has members
			return machine.Outcome{Code: coordinator.NonEmptyGroup}
		case !g.EmptySince().IsZero(): // the group exists and is empty
			return machine.Outcome{}
		}
		// The group is new. Reserve the memory of a group without members.
		if code := g.ReserveGrowth(group.Usage{}); code != coordinator.None {
			return g.RefuseGrowth(code)
		}
		g.Create(now)
		return machine.Outcome{AwaitSave: true}
	})
	// A host that does not save its groups reports a missing group as UnknownMemberID. Such a host
	// discards a group when its last member leaves, so a missing group counts as empty.
	if outcome.Code == coordinator.UnknownMemberID {
		return coordinator.None, ""
	}
	return outcome.Code, outcome.Message
}
