package share

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/groups/share/window"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
)

// Frozen members
//
// A member whose process is paused, or whose machine has failed, leaves its connection open. Its records would stay
// locked for minutes. But it also stops sending heartbeats, so the coordinator removes it. Its locks then expire early.
// If it wakes up, its acknowledgements still count, as after any expiry.

const (
	// oldLock is the age from which a lock's member is looked up, so that quick jobs cost no lookup.
	oldLock = 30 * time.Second
	// memberCheckInterval is the time between lookups. A member must be missing in two in a row, because a new
	// coordinator may not have had its next heartbeat yet.
	memberCheckInterval = 5 * time.Second
)

type membersRequest struct {
	Group string
	IDs   []string
}

const missingMembersCall peer.Method[membersRequest, []string] = "share.missingMembers"

// missingMembers returns those of some members that are known not to be in their group.
type missingMembers func(context.Context, membersRequest) ([]string, error)

// missingFrom asks this gateway's coordinator.
func missingFrom(groups coordinator.ShareGroups) missingMembers {
	return func(ctx context.Context, r membersRequest) ([]string, error) {
		described, err := groups.DescribeShareGroups(ctx, []string{r.Group}, coordinator.Budget{Limit: math.MaxInt64})
		if err != nil || described[0].Type != coordinator.TypeShare { // without a group, no other member waits for the records
			return nil, err
		}
		present := map[string]bool{}
		for _, m := range described[0].Members {
			present[m.MemberID] = true
		}
		return slices.DeleteFunc(slices.Clone(r.IDs), func(id string) bool { return present[id] }), nil
	}
}

// onController serves local to the other gateways, and returns a function that asks the controller.
func (local missingMembers) onController(router scaleout.Router) missingMembers {
	missingMembersCall.Handle(router.Peers, func(ctx context.Context, r membersRequest) ([]string, error) {
		if !router.Roles.Coordinating() {
			return nil, backend.ErrNotController
		}
		return local(ctx, r)
	})
	return func(ctx context.Context, r membersRequest) ([]string, error) {
		return scaleout.ToController(ctx, router, missingMembersCall, r)
	}
}

// memberCheck expires the locks of removed members. One goroutine runs it.
type memberCheck struct {
	service *Service
	missing missingMembers
	// missed has the members that the previous run did not find.
	missed map[Member]bool
}

func (c *memberCheck) run(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	missedBefore := c.missed
	c.missed = map[Member]bool{}
	for _, group := range c.service.partitions.groupNames() {
		holders := c.oldHolders(group)
		if len(holders) == 0 {
			continue
		}
		missing, err := c.missing(ctx, membersRequest{group, holders})
		if err != nil { // the locks last as long as they would without this check
			continue
		}
		for _, id := range missing {
			m := Member{group, id}
			c.missed[m] = true
			if missedBefore[m] {
				c.expire(m)
			}
		}
	}
}

func (c *memberCheck) oldHolders(group string) (holders []string) {
	cfg, lockedBefore := c.service.config(group).Config, time.Now().Add(-oldLock)
	for _, p := range c.service.partitions.ofGroup(group) {
		p.with(func(w *window.Window) { holders = w.AppendHolders(holders, cfg, lockedBefore) })
	}
	slices.Sort(holders)
	return slices.Compact(holders)
}

func (c *memberCheck) expire(m Member) {
	cfg := c.service.config(m.Group).Config
	for _, p := range c.service.partitions.ofGroup(m.Group) {
		c.service.change(p, func(w *window.Window) bool { return w.ExpireMember(cfg, m.ID, time.Now()) })
	}
}
