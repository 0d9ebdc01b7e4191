package share

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/groups/share/window"
)

// local implements [directory] on the share partitions in this gateway's memory. Among several active gateways, it
// serves the calls that reach this gateway as a leader.
type local struct{ *Service }

func (l *local) groups(context.Context) ([]string, error) { return l.partitions.groupNames(), nil }

func (l *local) partitionsOf(_ context.Context, group string) (ids []backend.Partition, _ error) {
	for _, p := range l.partitions.ofGroup(group) {
		ids = append(ids, p.Partition)
	}
	return ids, nil
}

func (l *local) topicSize(_ context.Context, group string, topic uuid.UUID, initial int32) (int32, error) {
	return l.partitions.topicSize(group, topic, initial), nil
}

func (l *local) positions(ctx context.Context, group string, ids []backend.Partition) []Position {
	loadErr := l.handover.load(ctx, ids)
	positions := make([]Position, len(ids))
	for i, id := range ids {
		if p, err := l.find(key{group, id}); p == nil {
			positions[i] = NoPosition(l.explain(id, err, loadErr))
		} else {
			positions[i] = l.position(ctx, p)
		}
	}
	return positions
}

func (l *local) position(ctx context.Context, p *partition) Position {
	visible, err := l.follow(ctx, p, Config{})
	position, cfg := NoPosition(err), l.config(p.group).Config
	p.with(func(w *window.Window) {
		position.Start, position.Kept, position.LeaderEpoch = w.Start(), w.Kept(cfg), p.leaderEpoch
		if err == nil {
			position.Lag = w.Lag(visible.End)
		}
	})
	return position
}

func (l *local) reset(ctx context.Context, r resetRequest) error {
	ids := slices.Collect(maps.Keys(r.Starts))
	if err := cmp.Or(l.handover.load(ctx, ids), ctx.Err()); err != nil {
		return err
	}
	keys, growth := appendKeys(nil, r.Group, ids), 0
	for _, k := range keys {
		if r.Starts[k.Partition] >= 0 && l.partitions.get(k) == nil {
			growth += storedSize(k, headerSize)
		}
	}
	if growth > 0 && !l.saver.fits(growth) {
		return ErrStateLimit
	}
	starts := l.withinLogs(ctx, r.Starts)
	var commit *Commit
	if err := l.leadership.whileServing(ids, func() {
		for _, k := range keys {
			l.restart(k, r.TopicSize, starts[k.Partition])
		}
		commit = l.saver.save(keys...)
	}); err != nil {
		return err
	}
	return commit.Wait(ctx)
}

// withinLogs raises the start offsets that lie before their log's, so that the records between them do not count as dropped.
func (l *local) withinLogs(ctx context.Context, starts map[backend.Partition]int64) map[backend.Partition]int64 {
	starts = maps.Clone(starts)
	for id, start := range starts {
		if start < 0 {
			continue
		}
		if bounds, err := l.log.Bounds(ctx, id); err == nil {
			starts[id] = max(start, bounds.Start)
		}
	}
	return starts
}

// restart gives a share partition an empty window at start, or removes the share partition if start is negative.
func (l *local) restart(k key, topicSize int32, start int64) {
	if start < 0 {
		l.partitions.remove(k)
		return
	}
	epoch := l.log.leaderEpoch(k.Partition)
	p := l.partitions.add(newPartition(k, topicSize, epoch, window.New(start)))
	p.change(func(w *window.Window) bool {
		*w, p.leaderEpoch = *window.New(start), epoch
		return true
	})
}

func (l *local) delete(ctx context.Context, group string, matches func(uuid.UUID) bool) (existed bool, err error) {
	keys := l.remove(group, matches)
	// Even without keys, an earlier deletion may not be stored yet.
	return len(keys) > 0, l.saver.save(keys...).Wait(ctx)
}

func (l *local) sweep(ctx context.Context) error {
	gone := deletedTopics(ctx, l.store)
	for _, group := range l.partitions.groupNames() {
		if keys := l.remove(group, gone); len(keys) > 0 {
			l.saver.save(keys...)
		}
	}
	return nil
}

func (l *local) remove(group string, matches func(uuid.UUID) bool) (removed []key) {
	for _, p := range l.partitions.ofGroup(group) {
		if matches(p.Topic) {
			l.partitions.remove(p.key)
			removed = append(removed, p.key)
		}
	}
	return removed
}
