package share

import (
	"cmp"
	"context"
	"slices"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/feature/share/window"
)

// Position is how far a group has come in a partition. Start and Lag are -1 if it has not begun.
type Position struct {
	Start, Lag  int64
	LeaderEpoch int32
}

// Position returns a group's position in a partition.
func (s *Service) Position(ctx context.Context, group string, id backend.Partition) (Position, error) {
	position := Position{Start: -1, Lag: -1}
	p := s.partitions.get(key{group, id})
	if p == nil {
		return position, nil
	}
	visible, err := s.follow(ctx, p, Config{})
	p.with(func(w *window.Window) {
		position.Start, position.LeaderEpoch = w.Start(), p.leaderEpoch
		if err == nil {
			position.Lag = w.Lag(visible.End)
		}
	})
	return position, err
}

// Groups implements coordinator.SharePartitions.
func (s *Service) Groups(context.Context) ([]string, error) {
	names := s.partitions.groupNames()
	slices.Sort(names)
	return names, nil
}

// Offsets implements coordinator.SharePartitions. The result is sorted, and has a lag of -1 where
// the log is unavailable.
func (s *Service) Offsets(ctx context.Context, group string) ([]coordinator.ShareOffset, error) {
	var offsets []coordinator.ShareOffset
	for _, p := range s.partitions.ofGroup(group) {
		topic, err := s.store.TopicByID(ctx, p.Topic)
		if isGone(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		position, _ := s.Position(ctx, group, p.Partition)
		offsets = append(offsets, coordinator.ShareOffset{
			Topic: topic.Name, TopicID: topic.ID, Partition: p.Index, StartOffset: position.Start, Lag: position.Lag,
		})
	}
	slices.SortFunc(offsets, func(a, b coordinator.ShareOffset) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return offsets, nil
}

// Reset makes a group start again at an offset of each of some partitions of a topic, and forgets
// what is in flight there. After a negative offset, share.auto.offset.reset applies again.
func (s *Service) Reset(ctx context.Context, group string, topic backend.Topic, starts map[int32]int64) error {
	var (
		keys   []key
		growth int
	)
	for index, start := range starts {
		k := key{group, backend.Partition{Topic: topic.ID, Index: index}}
		if keys = append(keys, k); start >= 0 && s.partitions.get(k) == nil {
			growth += storedSize(k, headerSize)
		}
	}
	if growth > 0 && !s.saver.fits(growth) {
		return ErrStateLimit
	}
	size := s.partitions.topicSize(group, topic.ID, topic.Partitions)
	for _, k := range keys {
		start, epoch := starts[k.Index], s.log.leaderEpoch(k.Partition)
		if start < 0 {
			s.partitions.remove(k)
			continue
		}
		p := s.partitions.add(newPartition(k, size, epoch, window.New(start)))
		p.change(func(w *window.Window) bool {
			*w, p.leaderEpoch = *window.New(start), epoch
			return true
		})
	}
	return s.saver.save(keys...).Wait(ctx)
}

// DeleteTopic forgets a group's state for one topic, and reports whether there was any.
func (s *Service) DeleteTopic(ctx context.Context, group string, topic uuid.UUID) (existed bool, err error) {
	return s.delete(ctx, group, topic)
}

// Delete implements coordinator.SharePartitions.
func (s *Service) Delete(ctx context.Context, group string) (existed bool, err error) {
	return s.delete(ctx, group, s.partitions.topicsOf(group)...)
}

func (s *Service) delete(ctx context.Context, group string, topics ...uuid.UUID) (existed bool, err error) {
	var keys []key
	for _, topic := range topics {
		keys = append(keys, s.partitions.removeTopic(group, topic)...)
	}
	// Even without keys, an earlier deletion may not be stored yet.
	return len(keys) > 0, s.saver.save(keys...).Wait(ctx)
}
