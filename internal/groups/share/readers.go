package share

import (
	"context"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/groups/share/window"
	"github.com/iggykafka/gateway/internal/storage"
)

// earlierReader returns another group that has finished records which a partition still has, or "". Without one, the
// records are jobs that wait for their first worker. With one, the new group may be its successor, and must not run them
// again.
//
// It looks only at the groups of this topic. This gateway leads the partition, so it has all of its share partitions.
func (s *Service) earlierReader(ctx context.Context, k key) (string, error) {
	bounds, err := s.log.Bounds(ctx, k.Partition)
	if err != nil || bounds.Start == bounds.End {
		return "", err
	}
	for _, p := range s.partitions.ofPartition(k.Partition) {
		finished := false
		p.with(func(w *window.Window) { finished = w.HasFinished(bounds.Start) })
		if finished && p.group != k.group {
			return p.group, nil
		}
	}
	groups, err := storage.GroupsOfTopic(ctx, s.store, k.Topic)
	if err != nil {
		return "", err
	}
	for _, group := range groups {
		commits, err := s.store.FetchOffsets(ctx, group, []backend.Partition{k.Partition})
		if err != nil {
			return "", err
		}
		if commits[k.Partition].Offset > bounds.Start {
			return group, nil
		}
	}
	return "", nil
}
