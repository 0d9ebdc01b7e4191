package metrics

import (
	"context"
	"maps"
	"slices"

	"github.com/iggykafka/gateway/admin/internal/leaders"
	"github.com/iggykafka/gateway/core/backend"
)

// leaderTimeout leaves a part of a scan's time for what follows the log ends.
const leaderTimeout = storeTimeout * 3 / 4

// prefetched is a store that has read the offsets of groups, and the bounds of their partitions
// from all leaders at once.
type prefetched struct {
	store
	offsets map[string]map[backend.Partition]backend.CommittedOffset
	bounds  map[backend.Partition]leaders.Bounds
}

// prefetch reads groups until they have more than maxSeries offsets.
func prefetch(ctx context.Context, g backend.Gateways, s store, groups []string, maxSeries int) (prefetched, error) {
	p := prefetched{s, map[string]map[backend.Partition]backend.CommittedOffset{}, map[backend.Partition]leaders.Bounds{}}
	for _, group := range groups {
		if len(group) > maxName {
			continue
		}
		committed, err := s.FetchOffsets(ctx, group, nil)
		if err != nil {
			return p, err
		}
		p.offsets[group] = committed
		for partition := range committed {
			p.bounds[partition] = leaders.Bounds{}
		}
		if maxSeries -= len(committed); maxSeries < 0 {
			break
		}
	}
	ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	partitions := slices.Collect(maps.Keys(p.bounds))
	for i, bounds := range leaders.AskBounds(ctx, g, s, partitions) {
		p.bounds[partitions[i]] = bounds
	}
	return p, nil
}

func (p prefetched) FetchOffsets(ctx context.Context, group string, ps []backend.Partition) (map[backend.Partition]backend.CommittedOffset, error) {
	if committed, ok := p.offsets[group]; ok && ps == nil {
		return committed, nil
	}
	return p.store.FetchOffsets(ctx, group, ps)
}

// Bounds asks no leader: a group that was not prefetched is left out of the scan.
func (p prefetched) Bounds(_ context.Context, partition backend.Partition) (backend.Bounds, error) {
	if bounds, ok := p.bounds[partition]; ok {
		return bounds.Bounds, bounds.Err
	}
	return backend.Bounds{}, backend.ErrUnavailable
}
