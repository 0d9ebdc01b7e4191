package control

import (
	"context"
	"slices"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
)

// pin stores the leaders that an operator has chosen. The assigner then moves the partitions.
func (c *Controller) pin(ctx context.Context, r protocol.PinRequest) (protocol.Position, error) {
	return c.orderedByMember(ctx, r.Header, func(protocol.Member) (changes []journal.Change, _ error) {
		for p, node := range r.Leaders {
			if !c.topics.exists(p.Topic) {
				continue
			}
			changes = append(changes, protocol.SetChoice(p, node))
			if m, _ := protocol.ReadMember(c.Journal, node); m.Eligible() {
				changes = append(changes, protocol.SetPin(p, m.Incarnation))
			} else {
				changes = append(changes, removals(c.Journal, p, metastore.KeyPin)...)
			}
		}
		return changes, nil
	})
}

// unpin leaves the choice of some partitions' leaders to the controller again.
func (c *Controller) unpin(ctx context.Context, r protocol.UnpinRequest) (protocol.Position, error) {
	return c.orderedByMember(ctx, r.Header, func(protocol.Member) (changes []journal.Change, _ error) {
		for _, p := range r.Partitions {
			changes = append(changes, removals(c.Journal, p, metastore.KeyChoice, metastore.KeyPin)...)
		}
		return changes, nil
	})
}

// removals returns the changes that remove those of a partition's keys that exist.
func removals(view journal.View, p backend.Partition, prefixes ...string) (changes []journal.Change) {
	for _, prefix := range prefixes {
		key := metastore.PartitionKey(prefix, p)
		if _, ok := view.Get(key); ok {
			changes = append(changes, journal.Change{Key: key})
		}
	}
	return changes
}

// tidyPins stores the choices that a controller of release 0.4.0 has only pinned. It removes the
// pins of members that have left, and the keys of topics that an earlier release has deleted.
func (a *assigner) tidyPins(ctx context.Context) error {
	content, _ := a.feed.latest()
	members := protocol.ByIncarnation(protocol.ReadMembers(content))
	var untidy []backend.Partition
	for p := range protocol.Chosen(content) {
		if len(a.tidyPin(content, members, p)) > 0 {
			untidy = append(untidy, p)
		}
	}
	for batch := range slices.Chunk(untidy, metastore.MaxChanges) {
		err := a.Journal.Amend(ctx, func() (changes []journal.Change) {
			members := protocol.ByIncarnation(protocol.ReadMembers(a.Journal))
			for _, p := range batch {
				changes = append(changes, a.tidyPin(a.Journal, members, p)...)
			}
			return changes
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (a *assigner) tidyPin(view journal.View, members map[uuid.UUID]protocol.Member, p backend.Partition) []journal.Change {
	pinned, live := members[protocol.ReadPin(view, p)]
	switch node, _ := protocol.ReadChoice(view, p); {
	case !a.topics.exists(p.Topic):
		return removals(view, p, metastore.KeyChoice, metastore.KeyPin)
	case !live:
		return removals(view, p, metastore.KeyPin)
	case node != pinned.Node:
		return []journal.Change{protocol.SetChoice(p, pinned.Node)}
	}
	return nil
}
