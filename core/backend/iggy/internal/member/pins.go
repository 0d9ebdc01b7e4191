package member

import (
	"context"
	"errors"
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
	elsewhere := func(p backend.Partition) bool { return m.View().Leader(p).ID != leaders[p] }
	for batch := range slices.Chunk(partitions, metastore.MaxChanges) {
		chosen := make(map[backend.Partition]int32, len(batch))
		for _, p := range batch {
			chosen[p] = leaders[p]
		}
		err := callUntilApplied(ctx, m.writer, protocol.Pin, func(h protocol.Header) protocol.PinRequest {
			return protocol.PinRequest{Header: h, Leaders: chosen}
		})
		switch {
		case err == nil:
		case !errors.Is(err, errors.ErrUnsupported):
			return unknown(err)
		// A controller of an earlier release cannot pin. That is an error only if a partition would have to move.
		case slices.ContainsFunc(partitions, elsewhere):
			return err
		default:
			return nil
		}
	}
	// A partition is no longer waited for if its topic is deleted, the chosen gateway leaves, or another gateway is
	// chosen.
	moving := func(p backend.Partition) bool {
		to, live := m.View().members[protocol.ReadPin(m.cache, p)]
		return live && to.Eligible() && to.Node == leaders[p] && elsewhere(p)
	}
	return unknown(m.client.until(ctx, func() bool { return !slices.ContainsFunc(partitions, moving) }))
}

// Unpin implements backend.Reassigner. It returns those of the partitions that had a chosen leader.
func (m *Member) Unpin(ctx context.Context, partitions []backend.Partition) (removed []backend.Partition, _ error) {
	if err := m.Sync(ctx); err != nil {
		return nil, err
	}
	for _, p := range partitions {
		if _, ok := protocol.ChosenLeader(m.cache, m.View().members, p); ok {
			removed = append(removed, p)
		}
	}
	for batch := range slices.Chunk(removed, metastore.MaxChanges) {
		err := callUntilApplied(ctx, m.writer, protocol.Unpin, func(h protocol.Header) protocol.UnpinRequest {
			return protocol.UnpinRequest{Header: h, Partitions: batch}
		})
		if errors.Is(err, errors.ErrUnsupported) {
			return nil, err
		} else if err != nil {
			return nil, unknown(err)
		}
	}
	return removed, nil
}
