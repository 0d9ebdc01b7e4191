package commits

import (
	"context"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/copier"
	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/partition"
	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// gate holds commits back until every mirror has reached its mark: the end that its source had just after they were read.
//
// Say that an application reads order 7, writes an invoice, and commits offset 8. The topic of orders is copied, that
// of invoices lags, and the source is lost. If the commit had been copied, the application would continue with order 8
// on the target, and the invoice would never be written. Nothing tells which topics a group writes to, so a commit waits
// for all. The ends include open transactions, whose offsets can be committed before their last marker is written.
type gate struct {
	// held are the commits that wait for mark, which is nil if there are none.
	held reading
	mark *observe.Mark
	// passed are the latest commits that may be copied.
	passed    reading
	unreached unreachedCommits
}

// reading is the offsets that were read from the source at once.
type reading struct {
	offsets map[observe.GroupPartition]kadm.Offset
	// positions are the last stable offsets of the partitions that are held back like commits.
	positions map[*copier.Job]int64
	// whole says that the read has missed nothing, and asOf is when the snapshot of the last such
	// read began, up to this one. A read covers only the topics of its snapshot.
	whole bool
	asOf  time.Time
}

// admit takes the commits that were just read, unless earlier ones still wait. Those are not
// replaced, because the mirrors of a busy source would never reach the latest mark.
func (c *gate) admit(ctx context.Context, observer *observe.Observer, s *observe.Snapshot, jobs []*copier.Job) (err error) {
	if c.mark != nil && assess.Outdated(s, c.mark) {
		c.mark = nil
	}
	c.pass(s)
	if c.mark != nil {
		return nil
	}
	c.held = reading{offsets: map[observe.GroupPartition]kadm.Offset{}, positions: map[*copier.Job]int64{}, whole: s.AllGroupsKnown(), asOf: c.passed.asOf}
	for _, j := range jobs {
		if _, held := j.Limit(); held {
			c.held.positions[j] = s.Partition(j.Name()).Source.Value.Stable
		}
	}
	if c.held.whole {
		c.held.asOf = s.Began
	}
	for _, g := range s.Groups {
		for _, o := range g.Offsets {
			c.held.offsets[observe.GroupPartition{Group: g.Name, Partition: o.Partition}] = o.Source
		}
	}
	if maps.Equal(c.held.offsets, c.passed.offsets) && maps.Equal(c.held.positions, c.passed.positions) {
		c.passed = c.held
		return nil
	}
	c.mark, err = observer.Mark(ctx, s)
	if err == nil {
		c.pass(s)
	}
	return err
}

// pass lets the held commits pass if they wait for nothing.
func (c *gate) pass(s *observe.Snapshot) {
	if c.mark != nil && len(assess.Holders(s, c.mark)) == 0 {
		c.passed, c.mark = c.held, nil
		c.unreached.keepOnly(c.passed.offsets)
		for j, stable := range c.passed.positions {
			j.Handle(partition.Released{Below: stable})
		}
	}
}

// extendAims makes a run that ends get far enough for its first commits to pass.
func (c *gate) extendAims(jobs []*copier.Job) {
	if c.passed.offsets != nil || c.mark == nil {
		return
	}
	for _, j := range jobs {
		j.Handle(partition.Aimed{End: max(j.Aim(), c.mark.Ends[j.Name()])})
	}
}

// due returns the offsets of a group that have passed, and that the target lacks. None is beyond
// the source's present offset, which is lower if the group was reset since, or its topic recreated.
func (c *gate) due(s *observe.Snapshot, g *observe.Group) (due []observe.Offset) {
	for i, o := range g.Offsets {
		key := observe.GroupPartition{Group: g.Name, Partition: o.Partition}
		passed, ok := c.passed.offsets[key]
		if passed.At > o.Source.At {
			passed = o.Source
		}
		upToDate := o.Target.At == passed.At
		if !ok {
			upToDate = c.passed.whole // the source had no such commit then
		}
		if upToDate {
			g.Offsets[i].AsOf = c.passed.asOf
		}
		if !ok || o.Promoted {
			continue
		}
		commit, ok := c.unreached.reached(key, s.Partition(o.Partition), datedOffset{passed, c.passed.asOf})
		if !ok {
			continue
		}
		o.Source, o.Translated = commit.Offset, commit.At
		o.AsOf = commit.asOf
		if !o.Copied() {
			due = append(due, o)
		}
	}
	return due
}
