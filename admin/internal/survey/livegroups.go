package survey

import (
	"context"
	"maps"
	"slices"

	"github.com/iggykafka/gateway/coordinator"
)

// This file hides the groups whose sessions have all run out. A coordinator may keep such a
// group in its last state until a request names it. Observing it here changes nothing.

// Groups lists and counts groups.
type Groups interface {
	coordinator.Lister
	coordinator.Counter
}

// LiveGroups returns a view of all that leaves out abandoned groups and their members.
func LiveGroups(all Groups) Groups {
	if finder, ok := coordinator.As[coordinator.AbandonedFinder](all); ok {
		return live{all, finder}
	}
	return all
}

type live struct {
	all    Groups
	finder coordinator.AbandonedFinder
}

func (l live) List(ctx context.Context, f coordinator.Filter) []coordinator.Listing {
	abandoned := l.finder.FindAbandoned()
	return slices.DeleteFunc(slices.Clone(l.all.List(ctx, f)), func(g coordinator.Listing) bool {
		_, found := abandoned[g.Group]
		return found
	})
}

// Count keeps Bytes, because the memory is still in use.
func (l live) Count() coordinator.Counts {
	counts := l.all.Count()
	groups := map[coordinator.State]int{}
	maps.Copy(groups, counts.Groups)
	for _, g := range l.finder.FindAbandoned() { // it may have changed since Count
		groups[g.State] = max(0, groups[g.State]-1)
		counts.Members = max(0, counts.Members-g.Members)
	}
	counts.Groups = groups
	return counts
}
