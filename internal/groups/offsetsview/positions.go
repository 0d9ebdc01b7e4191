package offsetsview

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/iggykafka/gateway/core/backend"
)

// maxPositions is the number of groups whose position in the view is kept.
const maxPositions = 256

// positions holds what groups have committed for the view itself. They are not stored,
// because the view's offsets do not survive a restart either.
type positions struct {
	mu      sync.RWMutex
	byGroup map[string]backend.CommittedOffset
}

func (p *positions) get(group string) (backend.CommittedOffset, bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	position, ok := p.byGroup[group]
	return position, ok
}

// set stores a position. At the limit, it evicts the oldest commit.
func (p *positions) set(group string, position backend.CommittedOffset) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.byGroup, group)
	if position.Offset < 0 {
		return
	}
	if len(p.byGroup) == maxPositions {
		delete(p.byGroup, slices.MinFunc(slices.Collect(maps.Keys(p.byGroup)), func(a, b string) int {
			return p.byGroup[a].CommitTime.Compare(p.byGroup[b].CommitTime)
		}))
	}
	p.byGroup[group] = position
}

func (p *positions) remove(group string) { p.set(group, backend.CommittedOffset{Offset: -1}) }

// splitOwn separates the last commit for the view's partition from the others.
func splitOwn(commits []backend.Commit) (others []backend.Commit, own *backend.Commit) {
	for i := range commits {
		if commits[i].Partition == partition {
			own = &commits[i]
		}
	}
	if own == nil {
		return commits, nil
	}
	return slices.DeleteFunc(slices.Clone(commits), func(c backend.Commit) bool { return c.Partition == partition }), own
}

// FetchOffsets implements backend.Offsets.
func (v *View) FetchOffsets(ctx context.Context, group string, ps []backend.Partition) (map[backend.Partition]backend.CommittedOffset, error) {
	offsets, err := v.Backend.FetchOffsets(ctx, group, ps)
	position, ok := v.positions.get(group)
	if err != nil || !ok || ps != nil && !slices.Contains(ps, partition) {
		return offsets, err
	}
	all := map[backend.Partition]backend.CommittedOffset{partition: position}
	maps.Copy(all, offsets)
	return all, nil
}
