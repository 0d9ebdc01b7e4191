package shareapi

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
)

// ProtectConsumerGroups returns share groups that do not take the ID of a stopped consumer group. A
// coordinator may have forgotten such a group, so that only its committed offsets are left. If the ID became
// that of a share group, tools would overlook those offsets.
func ProtectConsumerGroups(groups coordinator.ShareGroups, shares coordinator.SharePartitions, offsets backend.Offsets) coordinator.ShareGroups {
	return idChecker{ShareGroups: groups, shares: shares, offsets: offsets}
}

type idChecker struct {
	coordinator.ShareGroups
	shares  coordinator.SharePartitions
	offsets backend.Offsets
}

func (c idChecker) ShareHeartbeat(ctx context.Context, r coordinator.ShareHeartbeatRequest) coordinator.ShareHeartbeatResult {
	if r.Epoch == coordinator.JoinEpoch {
		if code, message := c.check(ctx, r.Group); code != coordinator.None {
			return coordinator.ShareHeartbeatResult{Code: code, Message: message}
		}
	}
	return c.ShareGroups.ShareHeartbeat(ctx, r)
}

// CheckShareGroupEmpty checks the ID even without create, because a coordinator that stores no groups
// calls a missing group empty.
func (c idChecker) CheckShareGroupEmpty(ctx context.Context, group string, create bool) (coordinator.Code, string) {
	if code, message := c.check(ctx, group); code != coordinator.None {
		return code, message
	}
	return c.ShareGroups.CheckShareGroupEmpty(ctx, group, create)
}

func (c idChecker) check(ctx context.Context, group string) (_ coordinator.Code, message string) {
	if group == "" || len(group) > maxGroupID {
		return coordinator.None, "" // the coordinator refuses it
	}
	switch stopped, err := c.isStoppedConsumerGroup(ctx, group); {
	case err != nil:
		return coordinator.CoordinatorLoadInProgress, "The group's offsets could not be read."
	case stopped:
		return coordinator.GroupIDNotFound, fmt.Sprintf("Group %s is not a share group.", group)
	}
	return coordinator.None, ""
}

// isStoppedConsumerGroup reports whether an ID has committed offsets, but neither a group in the coordinator nor share
// state. It reads the offsets first, because that lookup is the cheapest. If that read fails, the error is returned
// only when the other two lookups find nothing, so that members can join an existing share group during an outage.
func (c idChecker) isStoppedConsumerGroup(ctx context.Context, group string) (bool, error) {
	committed, offsetsErr := c.offsets.FetchOffsets(ctx, group, nil)
	if offsetsErr == nil && len(committed) == 0 {
		return false, nil
	}
	described, err := c.DescribeShareGroups(ctx, []string{group}, coordinator.Budget{Limit: math.MaxInt64})
	if err != nil || described[0].Type != "" {
		return false, err
	}
	withState, err := c.shares.Groups(ctx)
	if err != nil || slices.Contains(withState, group) {
		return false, err
	}
	return offsetsErr == nil, offsetsErr
}
