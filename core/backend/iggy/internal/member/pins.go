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

// Pin implements backend.Reassigner.
func (m *Member) Pin(ctx context.Context, leaders map[backend.Partition]int32) error {
	partitions := slices.Collect(maps.Keys(leaders))
	elsewhere := func(p backend.Partition) bool { return m.View().Leader(p).ID != leaders[p] }
	for batch := range slices.Chunk(partitions, metastore.MaxChanges) {
		chosen := make(map[backend.Partition]int32, len(batch))
		for _, p := range batch {
			chosen[p] = leaders[p]
		}
		err := insist(ctx, m.writer, protocol.Pin, func(h protocol.Header) protocol.PinRequest {
			return protocol.PinRequest{Header: h, Leaders: chosen}
		})
		switch {
		case err == nil:
		case !errors.Is(err, errors.ErrUnsupported):
			return unknown(err)
		case slices.ContainsFunc(partitions, elsewhere):
			return err
		default:
			return nil
		}
	}
	// A pin ends early with its topic or its gateway, or if another one replaces it.
	moving := func(p backend.Partition) bool {
		to, live := m.View().members[protocol.ReadPin(m.mirror, p)]
		return live && to.Node == leaders[p] && elsewhere(p)
	}
	return unknown(m.client.until(ctx, func() bool { return !slices.ContainsFunc(partitions, moving) }))
}
