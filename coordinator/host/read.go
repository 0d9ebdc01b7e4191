package host

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/consumer"
	"github.com/iggykafka/gateway/coordinator/group"
)

// Describe shows groups; see [coordinator.Describer].
func (c *Host) Describe(ctx context.Context, ids []string, b coordinator.Bill) ([]coordinator.Description, error) {
	price := func(g *consumer.Group) int64 { return b.Price(g.Lengths()) }
	return describe(ctx, c, ids, b.Limit, b.Reserve, price, (*consumer.Group).Describe)
}

// describe copies groups if their prices are within a limit. Each group is seen as it
// is at one moment, but not all at the same one. The first pass ticks and adds up
// prices; only when the whole fits does the second one copy. No lock is held in
// between, so the second pass prices again.
func describe[D any](
	ctx context.Context, c *Host, ids []string, limit int64, reserve func(context.Context, int64) error,
	price func(*consumer.Group) int64, describeOne func(*consumer.Group) D,
) ([]D, error) {
	ids = distinct(ids)
	var sum int64
	prices, entries := make([]int64, len(ids)), make([]*entry, len(ids))
	for i, id := range ids {
		if e := c.lookup(id); e == nil {
			prices[i] = price(c.machine(id))
		} else {
			before := e.machine.Mark()
			effects := e.machine.Tick(c.clock.Now())
			entries[i], prices[i] = e, price(e.machine)
			c.release(e, before, group.Usage{}, effects)
		}
		if sum += prices[i]; sum > limit {
			return nil, coordinator.ErrTooLarge
		}
	}
	if reserve != nil {
		if err := reserve(ctx, sum); err != nil {
			return nil, err
		}
	}
	out := make([]D, len(ids))
	for i, id := range ids {
		c.revisit(id, entries[i], func(g *consumer.Group) {
			if sum += price(g) - prices[i]; sum <= limit {
				out[i] = describeOne(g)
			}
		})
		if sum > limit {
			return nil, coordinator.ErrTooLarge
		}
	}
	return out, nil
}

// revisit calls with for a locked group, or for an empty one if it does not exist.
// The entry is the one that was found before, if any.
func (c *Host) revisit(id string, e *entry, with func(*consumer.Group)) {
	if e = c.relock(id, e); e == nil {
		with(c.machine(id))
		return
	}
	defer e.mu.Unlock()
	with(e.machine)
}

// entries returns all entries, in no order.
func (c *Host) entries() []*entry {
	c.mu.RLock()
	defer c.mu.RUnlock()
	out := make([]*entry, 0, len(c.groups))
	for _, e := range c.groups {
		out = append(out, e)
	}
	return out
}

// sweepPause is the least time between two sweeps. Sessions last for seconds, so
// what expires sooner can wait that long, and a flood of joins that find no room
// does not tick every group for each of them.
const sweepPause = time.Second

// sweep ticks all groups, to find room, unless that was done just now. Requests
// that need room at the same time share one sweep.
func (c *Host) sweep() {
	_, _, _ = c.sweeps.Do("", func() (any, error) {
		// Do runs one of these at a time, which is what guards swept.
		now := c.clock.Now()
		if !c.swept.IsZero() && now.Sub(c.swept) < sweepPause {
			return nil, nil
		}
		c.swept = now
		for _, e := range c.entries() {
			e.mu.Lock()
			if e.gone {
				e.mu.Unlock()
				continue
			}
			c.tick(e)
		}
		return nil, nil
	})
}

// accepts reports that a filter lets a value pass.
func accepts(filter []string, value string) bool {
	return len(filter) == 0 || slices.ContainsFunc(filter, func(s string) bool {
		return strings.EqualFold(strings.TrimSpace(s), value)
	})
}

// distinct returns the ids in the order of their first appearance.
func distinct(ids []string) []string {
	seen := make(map[string]struct{}, len(ids))
	out := make([]string, 0, len(ids))
	for _, id := range ids {
		if _, ok := seen[id]; !ok {
			seen[id] = struct{}{}
			out = append(out, id)
		}
	}
	return out
}

// History returns the group's last rebalances; see [coordinator.Historian].
func (c *Host) History(_ context.Context, id string) []coordinator.Rebalance {
	e := c.lookup(id)
	if e == nil {
		return nil
	}
	defer e.mu.Unlock()
	return e.machine.History()
}

// Count counts over all groups; see [coordinator.Counter].
func (c *Host) Count() coordinator.Counts { return c.totals.count() }

// IDs returns the ids of all groups, in no order.
func (c *Host) IDs() []string {
	c.mu.RLock()
	defer c.mu.RUnlock()
	out := make([]string, 0, len(c.groups))
	for id := range c.groups {
		out = append(out, id)
	}
	return out
}

// Look is Inspect for a classic group.
func (c *Host) Look(id string, with func(*group.Group)) {
	c.Inspect(id, func(g *consumer.Group) {
		if classic := g.Classic(); classic != nil {
			with(classic)
		}
	})
}

// Inspect calls with for a group, under its lock, if it exists. with must not change
// the group.
func (c *Host) Inspect(id string, with func(*consumer.Group)) {
	if e := c.lookup(id); e != nil {
		defer e.mu.Unlock()
		with(e.machine)
	}
}
