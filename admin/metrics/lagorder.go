package metrics

import (
	"context"
	"slices"
	"time"

	"github.com/iggykafka/gateway/coordinator"
)

// orderTimeout limits the list of groups, and the search for their latest commits, to leave most of a scan's time for the lags.
const orderTimeout = storeTimeout / 10

// inUse is later than any commit.
var inUse = time.Date(9999, time.January, 1, 0, 0, 0, 0, time.UTC)

// types returns the types of the groups that have members, by group.
func (l liveGroups) types(ctx context.Context) map[string]string {
	if l.list == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()
	types := map[string]string{}
	for _, g := range l.list.List(ctx, coordinator.Filter{}) {
		if g.State != coordinator.Empty && g.State != coordinator.Dead {
			types[g.Group] = g.GroupType()
		}
	}
	return types
}

// byRecentUse returns the groups with members first, and then the others by their latest commit.
// A group whose commits were not read in time counts as the oldest.
func byRecentUse(ctx context.Context, s store, live map[string]string, groups []string) []string {
	used := make(map[string]time.Time, len(groups))
	reading, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()
	for _, group := range groups {
		committed, err := s.FetchOffsets(reading, group, nil)
		if err != nil || reading.Err() != nil {
			break
		}
		for _, c := range committed {
			if c.CommitTime.After(used[group]) {
				used[group] = c.CommitTime
			}
		}
	}
	for group := range live {
		used[group] = inUse
	}
	return slices.SortedStableFunc(slices.Values(groups), func(a, b string) int { return used[b].Compare(used[a]) })
}
