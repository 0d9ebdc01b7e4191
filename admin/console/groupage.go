package console

import (
	"context"
	"time"

	"github.com/iggykafka/gateway/internal/groups/lag"
)

// This file adds the lag in time to the rows of groups.

// age is a group's lag in time. The zero value is unknown.
type age struct {
	Known    bool
	Duration time.Duration
}

func ageOf(d time.Duration) age { return age{d >= 0, max(d, 0)} }

func (a age) String() string { return lag.FormatAge(a.Duration) }

// order sorts unknown ages below all others.
func (a age) order() time.Duration {
	if !a.Known {
		return lag.UnknownAge
	}
	return a.Duration
}

// groupOffsets are a group's rows after loadEnds.
type groupOffsets struct {
	group string
	rows  []offsetRow
}

// measureAges sets the age of each row, and returns that of each group. All groups share one budget for reads.
func (gr groupReader) measureAges(ctx context.Context, e *ends, groups ...groupOffsets) []age {
	var positions []lag.Position
	for _, g := range groups {
		for _, row := range g.rows {
			positions = append(positions, row.position(g.group, e))
		}
	}
	measured := gr.ages.Measure(ctx, lag.Interactive, positions)
	ages := make([]age, len(groups))
	for i, g := range groups {
		var oldest lag.Oldest
		for j := range g.rows {
			row := &g.rows[j]
			row.Age = ageOf(measured[j])
			oldest.Add(measured[j], row.records())
		}
		measured = measured[len(g.rows):]
		ages[i] = ageOf(oldest.Age())
	}
	return ages
}

func (o offsetRow) position(group string, e *ends) lag.Position {
	if o.shared {
		return o.waiting
	}
	p := lag.Position{Group: group, Partition: o.Partition, Offset: lag.NoCommit}
	if bounds := e.known[o.Partition]; bounds != nil {
		p.Offset, p.Bounds = o.Offset, *bounds
	}
	return p
}

// records returns the lag, or -1 if it is unknown.
func (o offsetRow) records() int64 {
	if !o.Known {
		return -1
	}
	return o.Lag
}

// loadAges sets the age of each group, up to maxSortedBounds partitions in all.
func (gr groupReader) loadAges(ctx context.Context, groups []groupRow, sorted bool) error {
	if gr.ages == nil {
		return nil
	}
	topics, err := loadTopicIndex(ctx, gr.store)
	if err != nil {
		return err
	}
	e := newEnds(gr.store, sorted)
	var offsets []groupOffsets
	for i, loaded := 0, 0; i < len(groups) && loaded < maxSortedBounds; i++ {
		rows, err := gr.loadRows(ctx, e, topics, groups[i])
		if err != nil {
			return err
		}
		offsets = append(offsets, groupOffsets{groups[i].Group, rows})
		loaded += len(rows)
	}
	for i, a := range gr.measureAges(ctx, e, offsets...) {
		groups[i].Age = a
	}
	return nil
}
