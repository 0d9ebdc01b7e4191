package control

import (
	"context"
	"slices"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
)

// pin stores the leaders that an operator has chosen. The assigner then moves the partitions.
func (c *Controller) pin(ctx context.Context, r protocol.PinRequest) (protocol.Position, error) {
	return c.orderedByMember(ctx, r.Header, func(protocol.Member) (changes []journal.Change, _ error) {
		for p, node := range r.Leaders {
			if m, _ := protocol.ReadMember(c.Journal, node); m.Eligible() && c.topics.exists(p.Topic) {
				changes = append(changes, protocol.SetPin(p, m.Incarnation))
			}
		}
		return changes, nil
	})
}

// dropPins removes the pins of members that take no partitions any more, and those of the topics
// that a controller of an earlier release has deleted.
func (a *assigner) dropPins(ctx context.Context) error {
	content, _ := a.feed.latest()
	members := protocol.ByIncarnation(protocol.ReadMembers(content))
	var ended []backend.Partition
	for p, incarnation := range protocol.Pins(content) {
		if !members[incarnation].Eligible() || !a.topics.exists(p.Topic) {
			ended = append(ended, p)
		}
	}
	for batch := range slices.Chunk(ended, metastore.MaxChanges) {
		err := a.Journal.Amend(ctx, func() (changes []journal.Change) {
			for _, p := range batch {
				if protocol.ReadPin(a.Journal, p) == protocol.ReadPin(content, p) {
					changes = append(changes, journal.Change{Key: metastore.PartitionKey(metastore.KeyPin, p)})
				}
			}
			return changes
		})
		if err != nil {
			return err
		}
	}
	return nil
}
