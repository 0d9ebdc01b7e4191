package durable

import (
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/consumer"
	"github.com/iggykafka/gateway/coordinator/host"
)

// This file deletes committed offsets after groups.offsets_retention, and deletes the groups that
// are left with neither members nor offsets.

// consumerProtocol is the protocol type whose metadata says what a member subscribes to.
const consumerProtocol = "consumer"

// keepAfterCommit is how long a group is kept after a non-member's commit is accepted:
// the offset may not have reached the metadata store yet.
const keepAfterCommit = time.Minute

// runExpiry deletes expired offsets at every check interval.
func (c *Coordinator) runExpiry() {
	for c.sleep(c.cfg.OffsetsCheckInterval) {
		c.expireAll()
	}
}

// expireAll checks every group once, holding no lock during metadata store calls.
// It stops at the first failure; the next scan retries.
func (c *Coordinator) expireAll() {
	hasShareOffsets := c.shareOffsetsLookup()
	for _, id := range c.host.IDs() {
		if err := c.expireGroup(id, hasShareOffsets); err != nil {
			if c.ctx.Err() == nil {
				c.log.Warn("cannot check committed offsets for expiry; will retry in "+c.cfg.OffsetsCheckInterval.String(),
					zap.String("group", id), zap.Error(err))
			}
			return
		}
	}
}

// expireGroup deletes a group's expired offsets, and then the group itself if it has neither members
// nor offsets. The offsets of a share group never expire. An empty share group that has some is
// kept for the retention time and then deleted, while its offsets remain.
func (c *Coordinator) expireGroup(id string, hasShareOffsets func(id string) bool) error {
	now := c.clock.Now()
	var plan expiry
	c.host.InspectGroup(id, func(g host.Summary) { plan = c.expiryOf(g, now) })
	if !plan.scan || plan.share && now.Sub(plan.emptySince) < c.cfg.OffsetsRetention && hasShareOffsets(id) {
		return nil
	}
	remaining, err := c.store.ExpireOffsets(c.ctx, id, plan.before, plan.keep)
	if err != nil || remaining > 0 || !plan.idle {
		return err
	}
	// No lock was held during the call above. Keep the group if a member has come and gone, or if a
	// client has committed recently.
	code := c.host.RemoveGroup(c.ctx, id, func(g host.Summary) bool {
		return g.EmptySince().Equal(plan.emptySince) && c.clock.Now().Sub(g.LastCommit()) >= keepAfterCommit
	})
	if code == coordinator.None {
		c.log.Info("deleted a group that has no members and no committed offsets", zap.String("group", id))
	}
	return nil
}

// expiry describes which offsets of a group have expired.
type expiry struct {
	scan       bool                    // false if the group's offsets need not be examined
	before     time.Time               // offsets committed before this time expire
	keep       func(topic string) bool // except those of these topics
	idle       bool                    // the group has no members, so it is deleted with its last offset
	share      bool                    // it is an empty share group
	emptySince time.Time               // when the last member left
}

// expiryOf decides which of a group's offsets may expire. An offset expires when the retention time has
// passed since its commit (KIP-211), if the group's state allows it:
//
//	empty, with a protocol type      all, once it has been empty for one retention
//	empty, without one               all
//	Stable classic consumer group,   those of topics that no member subscribes to
//	or a consumer or streams group
//	all others                       none
//
// Kafka expires all offsets of an empty group one retention time after the last member left.
// The gateway keeps those that were committed later, by an offset reset or while the memory
// coordinator was in use, until their own retention time has passed.
//
// An unreadable subscription is assumed to include every topic.
func (c *Coordinator) expiryOf(g host.Summary, now time.Time) expiry {
	l := g.List()
	switch {
	case l.State == coordinator.Empty && g.Idle(): // no members and no pending member IDs
		d := expiry{scan: true, idle: true, share: l.Type == coordinator.TypeShare, emptySince: g.EmptySince(), before: now.Add(-c.cfg.OffsetsRetention)}
		if l.ProtocolType != "" && d.emptySince.After(d.before) {
			d.before = time.Unix(0, 0) // expire nothing; only count the offsets
		}
		return d
	case l.Type == coordinator.TypeShare: // its members commit nothing
	case l.GroupType() != coordinator.TypeClassic:
		topics := g.SubscribedTopics()
		return expiry{scan: true, before: now.Add(-c.cfg.OffsetsRetention), keep: func(topic string) bool {
			_, found := slices.BinarySearch(topics, topic)
			return found
		}}
	case l.State == coordinator.Stable && l.ProtocolType == consumerProtocol:
		if topics, ok := subscribedTopics(g.(*consumer.Group).Describe().Members); ok {
			return expiry{scan: true, before: now.Add(-c.cfg.OffsetsRetention), keep: func(topic string) bool { return topics[topic] }}
		}
	}
	return expiry{}
}
