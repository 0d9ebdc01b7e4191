package member

import (
	"context"
	"maps"
	"slices"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
)

// Pin implements backend.Reassigner. It stores the leaders that an operator has chosen, by node ID, and waits until the
// partitions have moved there.
func (m *Member) Pin(ctx context.Context, leaders map[backend.Partition]int32) error {
	partitions := slices.Collect(maps.Keys(leaders))
	for batch := range slices.Chunk(partitions, metastore.MaxChanges) {
		chosen := make(map[backend.Partition]int32, len(batch))
		for _, p := range batch {
			chosen[p] = leaders[p]
		}
		err := callUntilApplied(ctx, m.writer, protocol.Pin, func(h protocol.Header) protocol.PinRequest {
			return protocol.PinRequest{Header: h, Leaders: chosen}
		})
		if err != nil {
			return unknown(err)
		}
	}
	// A partition is no longer waited for if its topic is deleted, the chosen gateway leaves, or another gateway is
	// chosen.
	moving := func(p backend.Partition) bool {
		node, _ := protocol.ReadChoice(m.cache, p)
		to, _ := protocol.ReadMember(m.cache, node)
		return node == leaders[p] && to.Eligible() && m.View().Leader(p).ID != node
	}
	return unknown(m.client.until(ctx, func() bool { return !slices.ContainsFunc(partitions, moving) }))
}

// Unpin implements backend.Reassigner. It returns those of the partitions that had a chosen leader.
func (m *Member) Unpin(ctx context.Context, partitions []backend.Partition) (removed []backend.Partition, _ error) {
	if err := m.Sync(ctx); err != nil {
		return nil, err
	}
	for _, p := range partitions {
		if _, ok := protocol.ReadChoice(m.cache, p); ok {
			removed = append(removed, p)
		}
	}
	for batch := range slices.Chunk(removed, metastore.MaxChanges) {
		err := callUntilApplied(ctx, m.writer, protocol.Unpin, func(h protocol.Header) protocol.UnpinRequest {
			return protocol.UnpinRequest{Header: h, Partitions: batch}
		})
		if err != nil {
			return nil, unknown(err)
		}
	}
	return removed, nil
}
