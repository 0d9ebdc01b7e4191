package host

import (
	"context"
	"time"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/internal/codec"
	"github.com/iggykafka/gateway/coordinator/internal/machine"
	"github.com/iggykafka/gateway/coordinator/internal/streams"
	"github.com/iggykafka/gateway/internal/groups/groupconfig"
)

// This file connects streams groups (KIP-1071) to the host. Package streams has their state
// machine, and typed.go has the locking and saving that they have in common with share groups.

var _ coordinator.StreamsGroups = (*Host)(nil)

var streamsType = groupType{
	name:   coordinator.TypeStreams,
	create: func(id string, env machine.Env) machine.Machine { return streams.New(id, env) },
	restore: func(id string, env machine.Env, r *codec.Reader, now time.Time) machine.Machine {
		return streams.Restore(id, env, r, now)
	},
	commitsOffsets: true, // an empty streams group can therefore become a classic group, and vice versa
}

// StreamsHeartbeat implements [coordinator.StreamsGroups].
func (c *Host) StreamsHeartbeat(ctx context.Context, r coordinator.StreamsHeartbeatRequest) (result coordinator.StreamsHeartbeatResult) {
	defer c.reportIfUnknown(r.Group, r.MemberID, &result.Code)
	if r.Epoch != coordinator.JoinEpoch {
		c.settleUnconfirmed(r.Group, r.MemberID)
	}
	// configs holds the configs set on the group. The method In reads one of them, or its default.
	configs := groupconfig.Of(c.settings, r.Group)
	session, interval := c.timeouts(r.Group, groupconfig.StreamsTimeouts)
	settings := streams.Settings{
		SessionTimeout:     session,
		InitialDelay:       groupconfig.StreamsInitialRebalanceDelay(c.cfg).In(configs),
		AssignmentInterval: groupconfig.StreamsAssignmentInterval.In(configs),
		Standbys:           groupconfig.StreamsStandbyReplicas.In(configs),
		Tags:               groupconfig.StreamsRackAwareTags.In(configs),
	}
	h, outcome := streams.Check(&c.cfg, r, settings)
	if outcome.Code == coordinator.None {
		outcome = applyHeartbeat(ctx, c, streamsType, r.Group, r.Epoch, func(g *streams.Group, now time.Time) (outcome machine.Outcome) {
			result, outcome = g.Heartbeat(now, h)
			return outcome
		})
	}
	switch {
	case outcome.Code != coordinator.None:
		return coordinator.StreamsHeartbeatResult{Code: outcome.Code, Message: outcome.Message}
	case r.Epoch >= 0: // a negative epoch means that the member leaves
		result.HeartbeatInterval = interval
		result.TaskOffsetInterval = groupconfig.StreamsTaskOffsetInterval.In(configs)
		result.AcceptableRecoveryLag = groupconfig.StreamsAcceptableRecoveryLag.In(configs)
	}
	return result
}

// DescribeStreams implements [coordinator.StreamsGroups].
func (c *Host) DescribeStreams(ctx context.Context, ids []string, budget coordinator.Budget) ([]coordinator.StreamsDescription, error) {
	return describeAs(ctx, c, ids, budget, (*streams.Group).DescriptionSize, (*streams.Group).Describe,
		func(id, groupType string) coordinator.StreamsDescription {
			return coordinator.StreamsDescription{Group: id, Type: groupType, State: coordinator.Dead}
		})
}
