package act

import (
	"context"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/internal/feature/migrate/assess"
	"github.com/iggykafka/gateway/internal/feature/migrate/observe"
)

// commitGate holds commits back until every mirror has reached the end that its source had when they
// were read. Otherwise the loss of the source could keep an application's input offset and lose its
// output. The ends include open transactions, whose offsets can be committed before their last marker is written.
type commitGate struct {
	// held are the commits that wait for mark, which is nil if there are none.
	held commits
	mark *observe.Mark
	// passed are the latest commits that may be copied.
	passed commits
}

// commits are the offsets that were read from the source at once.
type commits struct {
	offsets map[observe.GroupPartition]kadm.Offset
	// positions are the last stable offsets of the partitions that are held back like commits.
	positions map[*job]int64
	// whole says that the read has missed nothing, and asOf is when the snapshot of the last such
	// read began, up to this one. A read covers only the topics of its snapshot.
	whole bool
	asOf  time.Time
}

// admit takes the commits that were just read, unless earlier ones still wait. Those are not
// replaced, because the mirrors of a busy source would never reach the latest mark.
func (c *commitGate) admit(ctx context.Context, observer *observe.Observer, s *observe.Snapshot, jobs []*job) (err error) {
	if c.mark != nil && assess.Outdated(s, c.mark) {
		c.mark = nil
	}
	if c.pass(s); c.mark != nil {
		return nil
	}
	c.held = commits{map[observe.GroupPartition]kadm.Offset{}, map[*job]int64{}, s.AllGroupsKnown(), c.passed.asOf}
	for _, j := range jobs {
		if j.positions.held {
			c.held.positions[j] = s.Partition(j.source.Partition).Source.Value.Stable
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
	if c.mark, err = observer.Mark(ctx, s); err == nil {
		c.pass(s)
	}
	return err
}

// pass lets the held commits pass if they wait for nothing.
func (c *commitGate) pass(s *observe.Snapshot) {
	if c.mark != nil && len(assess.Holders(s, c.mark)) == 0 {
		c.passed, c.mark = c.held, nil
		for j, stable := range c.passed.positions {
			j.positions.limit = stable
		}
	}
}

// due returns the offsets of a group that have passed, and that the target lacks. None is beyond
// the source's present offset, which is lower if the group was reset since, or its topic recreated.
func (c *commitGate) due(s *observe.Snapshot, g *observe.Group) (due []observe.Offset) {
	for i, o := range g.Offsets {
		passed, ok := c.passed.offsets[observe.GroupPartition{Group: g.Name, Partition: o.Partition}]
		if passed.At > o.Source.At {
			passed = o.Source
		}
		if !ok && c.passed.whole || ok && o.Target.At == passed.At {
			g.Offsets[i].AsOf = c.passed.asOf
		}
		if p := s.Partition(o.Partition); !ok || p.Copy() == nil || !p.Target.Present() || o.Promoted || passed.At > p.Copy().End || p.Fault.Presence != observe.Absent {
			continue
		}
		if o.Source, o.Translated, o.AsOf = passed, passed.At, c.passed.asOf; !o.Copied() {
			due = append(due, o)
		}
	}
	return due
}
