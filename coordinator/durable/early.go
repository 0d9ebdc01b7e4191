package durable

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/iggykafka/gateway/coordinator/internal/host"
	"github.com/iggykafka/gateway/internal/health/fullness"
)

// This file decides which groups lose their offsets before groups.offsets_retention has passed. That happens only when
// offsets have nearly filled the store's limit, at which the commits of new groups would fail. The groups that have
// been unused for longest go first.
//
// There can be millions of groups, so they are not sorted. One pass sums their offsets by the hour of their last use,
// which gives a cutoff. The scan then deletes the offsets of the groups that were last used before it.

const (
	// earlyExpiryAt is the ratio of the store's limit at which offsets expire early. The shipped alert fires before, at
	// three quarters.
	earlyExpiryAt = 7.0 / 8
	// earlyExpiryDownTo is the ratio that early expiry leaves, which ends that alert.
	earlyExpiryDownTo = 0.7
	// spared is how long an unused group keeps its offsets even if the store is full. It is Kafka's default retention.
	spared = 7 * 24 * time.Hour
)

// meter is the gateway's own ledger, which measures committed offsets. The function that its EachGroup calls may call it.
type meter interface {
	fullness.OffsetMeter
	// MeasureGroup returns the approximate size of a group's offsets, and the time of its last commit.
	MeasureGroup(ctx context.Context, group string) (bytes int64, lastCommit time.Time, err error)
}

// measureExcess returns the fraction of all offsets that has to expire early. It also updates the metrics of their limits.
func (c *Coordinator) measureExcess() (excess float64, _ error) {
	if c.meter == nil {
		return 0, nil
	}
	space, err := c.meter.MeasureOffsets(c.ctx)
	if err != nil {
		return 0, err
	}
	c.offsetsInMemory.Store(space.Memory)
	// If other data alone has filled the limit that far, scan after scan would delete offsets without making room.
	if space.Used >= earlyExpiryAt && space.Other < earlyExpiryAt {
		excess = 1 - earlyExpiryDownTo/space.Used
	}
	if space.Memory > c.cfg.MemoryBudget {
		excess = max(excess, 1-earlyExpiryDownTo/fullness.Of(space.Memory, c.cfg.MemoryBudget))
	}
	return excess, nil
}

// earlyCutoff returns the time since which a group must have been used to keep its offsets. It is zero if none has to
// lose them, or none may.
func (c *Coordinator) earlyCutoff() (cutoff time.Time, _ error) {
	excess, err := c.measureExcess()
	if err != nil || excess == 0 {
		return cutoff, err
	}
	byHour, total := map[int64]int64{}, int64(0) // in bytes; the keys are in Unix seconds
	latest := c.clock.Now().Add(-spared)
	err = c.eachGroup(func(g scanned) error {
		last, bytes, err := c.lastUse(g, latest)
		byHour[last.Truncate(time.Hour).Unix()] += bytes
		total += bytes
		return err
	})
	if err != nil {
		return cutoff, err
	}
	toFree := int64(excess * float64(total))
	for _, hour := range slices.Sorted(maps.Keys(byHour)) {
		end := time.Unix(hour, 0).Add(time.Hour)
		if toFree <= 0 || end.After(latest) {
			break
		}
		cutoff = end
		toFree -= byHour[hour]
	}
	return cutoff, nil
}

// lastUse returns when a group last had a member or committed, and the size of its offsets. For a group that has
// committed after recent, it returns that commit, which saves decoding the group's state.
func (c *Coordinator) lastUse(g scanned, recent time.Time) (last time.Time, bytes int64, _ error) {
	bytes, lastCommit, err := c.meter.MeasureGroup(c.ctx, g.id)
	if lastCommit.After(recent) {
		return lastCommit, bytes, err
	}
	last = c.clock.Now()
	c.inspect(g, func(s host.Summary) {
		if s.Idle() {
			last = host.LastUse(s)
		}
	})
	if lastCommit.After(last) {
		last = lastCommit
	}
	return last, bytes, err
}
