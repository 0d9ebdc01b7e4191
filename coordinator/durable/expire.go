package durable

import (
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/consumer"
	"github.com/iggykafka/gateway/coordinator/host"
)

// consumerProtocol is the protocol type whose metadata says what a member subscribes to.
const consumerProtocol = "consumer"

// commitGrace is how long after a commit from outside was let in its group is not
// taken for one without offsets: the offset may still be on its way to the ledger.
const commitGrace = time.Minute

// check looks for offsets whose retention is over, every check interval.
func (c *Coordinator) check() {
	for c.sleep(c.cfg.OffsetsCheckInterval) {
		c.checkAll()
	}
}

// checkAll looks at every group once. No lock is held while the ledger works. It
// gives up at the first failure: the next look will do.
func (c *Coordinator) checkAll() {
	hasShareOffsets := c.shareOffsets()
	for _, id := range c.host.IDs() {
		if err := c.checkGroup(id, hasShareOffsets); err != nil {
			if c.ctx.Err() == nil {
				c.log.Warn("cannot check committed offsets for expiry; will retry in "+c.cfg.OffsetsCheckInterval.String(),
					zap.String("group", id), zap.Error(err))
			}
			return
		}
	}
}

// checkGroup removes the offsets of a group that are due, and the group itself if
// it has neither members nor offsets. Share offsets never expire. They keep an empty group only
// for the retention time, and then stay without it.
func (c *Coordinator) checkGroup(id string, hasShareOffsets func(id string) bool) error {
	now := c.clock.Now()
	var due due
	c.host.InspectGroup(id, func(g host.Summary) { due = c.due(g, now) })
	if !due.look || due.share && now.Sub(due.since) < c.cfg.OffsetsRetention && hasShareOffsets(id) {
		return nil
	}
	left, err := c.ledger.ExpireOffsets(c.ctx, id, due.before, due.keep)
	if err != nil || left > 0 || !due.idle {
		return err
	}
	code := c.host.RemoveGroup(c.ctx, id, func(g host.Summary) bool {
		return g.EmptySince().Equal(due.since) && c.clock.Now().Sub(g.LastCommit()) >= commitGrace
	})
	if code == coordinator.None {
		c.log.Info("deleted a group that has no members and no committed offsets", zap.String("group", id))
	}
	return nil
}

// due is what a group's offsets are to be looked through for.
type due struct {
	look   bool
	before time.Time               // those committed earlier go
	keep   func(topic string) bool // but for those of these topics
	idle   bool                    // the group goes with the last of them
	share  bool                    // it is an empty share group
	since  time.Time               // it became empty
}

// due says which offsets expire (KIP-211):
//
//	no members, protocol type known    each retention after its commit, but none
//	                                   until retention after the last member went
//	no members otherwise               each retention after its commit
//	Stable, of consumers,              each retention after its commit, but for those of
//	or a consumer or streams group     topics that a member subscribes to
//	all others                         none
//
// Of a group without members Kafka takes all of them retention after the last one
// went, also those that were stored since: by a reset, or, here, while another
// coordinator had the group. They stay.
//
// A member whose subscription cannot be read may subscribe to anything.
func (c *Coordinator) due(g host.Summary, now time.Time) due {
	l := g.List()
	switch {
	case l.State == coordinator.Empty && g.Idle():
		d := due{look: true, idle: true, share: l.Type == coordinator.TypeShare, since: g.EmptySince(), before: now.Add(-c.cfg.OffsetsRetention)}
		if l.ProtocolType != "" && d.since.After(d.before) {
			d.before = time.Unix(0, 0) // only to learn whether there are any
		}
		return d
	case l.Type == coordinator.TypeShare: // its members commit nothing
	case l.GroupType() != coordinator.TypeClassic:
		topics := g.SubscribedTopics()
		return due{look: true, before: now.Add(-c.cfg.OffsetsRetention), keep: func(topic string) bool {
			_, found := slices.BinarySearch(topics, topic)
			return found
		}}
	case l.State == coordinator.Stable && l.ProtocolType == consumerProtocol:
		if topics, ok := subscribed(g.(*consumer.Group).Describe().Members); ok {
			return due{look: true, before: now.Add(-c.cfg.OffsetsRetention), keep: func(topic string) bool { return topics[topic] }}
		}
	}
	return due{}
}
