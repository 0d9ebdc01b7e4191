package metrics

import (
	"context"
	"slices"
	"time"

	"github.com/iggykafka/gateway/coordinator"
)

// orderTimeout limits each of the two steps of byRecentUse, to leave most of a scan's time for the lags.
const orderTimeout = storeTimeout / 10

// inUse is later than any commit.
var inUse = time.Date(9999, time.January, 1, 0, 0, 0, 0, time.UTC)

// byRecentUse returns the groups with members first, and then the others by their latest commit.
// A group whose commits were not read in time counts as the oldest. live may be nil.
func byRecentUse(ctx context.Context, s store, live coordinator.Lister, groups []string) []string {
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
	if live != nil {
		listing, cancel := context.WithTimeout(ctx, orderTimeout)
		defer cancel()
		for _, g := range live.List(listing, coordinator.Filter{}) {
			if g.State != coordinator.Empty && g.State != coordinator.Dead {
				used[g.Group] = inUse
			}
		}
	}
	return slices.SortedStableFunc(slices.Values(groups), func(a, b string) int { return used[b].Compare(used[a]) })
}
