package migrate

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/internal/feature/migrate/state"
)

// groupEntries returns what promote must know of each mirror's commits, where the state is out of date.
func (r *run) groupEntries(s *survey) (entries []state.Entry) {
	leftAlone := map[string][]string{}
	for _, g := range r.groups.last {
		for _, o := range g.offsets {
			if topic := o.partition.Topic; g.active() {
				leftAlone[topic] = append(leftAlone[topic], g.name)
			}
		}
	}
	for _, t := range s.topics {
		if !s.same || t.state == nil || t.promoted() || t.obstacle != "" {
			continue
		}
		stored := t.state.Groups
		now := state.Groups{Topic: t.name, Time: max(stored.Time, r.groups.gate.passedAt.UnixMilli()), LeftAlone: slices.Compact(leftAlone[t.name])}
		if now.Time-stored.Time >= 2*r.Interval.Milliseconds() || !slices.Equal(now.LeftAlone, stored.LeftAlone) {
			entries = append(entries, &now)
		}
	}
	return entries
}

// forgetGroups drops the groups that neither side has from the state. While the target has a copied
// offset, only the state shows that it is a copy, and not that of a group which has switched.
func (r *run) forgetGroups(ctx context.Context) (err error) {
	gone := r.state().Remembered()
	for _, g := range r.groups.last {
		delete(gone, g.name)
	}
	if len(gone) == 0 {
		return nil
	}
	gs := r.newGroups(new(findings)) // a group that cannot be read is kept, and is no error
	if gs.listed, err = listGroups(ctx, r.target); err != nil {
		return err
	}
	onTarget, err := gs.fetchOffsets(ctx, r.target, slices.Collect(maps.Keys(gone)))
	if err != nil {
		return err
	}
	var entries []state.Entry
	for group, offsets := range onTarget {
		if len(offsets) > 0 {
			continue
		}
		// It may be a share group that the target does not list.
		if starts, err := startOffsets(ctx, r.target, group); len(starts) == 0 && (err == nil || unsupported(err) || errors.Is(err, kerr.GroupIDNotFound)) {
			entries = append(entries, gone[group]...)
		}
	}
	return r.log.Append(ctx, entries...)
}
