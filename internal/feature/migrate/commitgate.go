package migrate

import (
	"context"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/internal/feature/migrate/cluster"
)

// commitGate holds commits back until every mirror has reached the end that its source had when they
// were read. Otherwise the loss of the source could keep an application's input offset and lose its
// output. The ends include open transactions, whose offsets can be committed before their last marker is written.
type commitGate struct {
	// held are the commits that wait for mark, which is nil if there are none.
	held map[groupPartition]kadm.Offset
	mark *mark
	// passed are the latest commits that may be copied, and passedAt is when they were read.
	passed   map[groupPartition]kadm.Offset
	passedAt time.Time
}

// maxLag is how far a copy may fall behind before that is a problem.
const maxLag = time.Minute

// admit takes the commits that were just read, unless earlier ones still wait. Those are not
// replaced, because the mirrors of a busy source would never reach the latest mark.
func (c *commitGate) admit(ctx context.Context, gs *groups, s *survey, all []*group) error {
	if topic := c.pass(s); topic != "" {
		if time.Since(c.mark.at) > maxLag {
			gs.findings.update("held", Finding{Warning, "groups", "their commits are held back until the copy of " + topic + " has caught up"})
		}
		return nil
	}
	c.held = map[groupPartition]kadm.Offset{}
	for _, g := range all {
		for _, o := range g.offsets {
			c.held[groupPartition{g.name, o.partition}] = o.source
		}
	}
	if maps.Equal(c.held, c.passed) {
		c.passedAt = s.began
		return nil
	}
	now := time.Now()
	source, err := gs.source.Metadata(ctx) // the output may be in a topic that is newer than the survey
	if err != nil {
		return err
	}
	var partitions []cluster.Partition
	for _, t := range source.Topics {
		if s.scope.topic(t) {
			partitions = append(partitions, t.Partitions()...)
		}
	}
	bounds, err := gs.source.Bounds(ctx, partitions)
	if err == nil {
		c.mark = markOf(now, partitions, bounds)
		c.pass(s)
	}
	return err
}

// pass lets the held commits pass, or names a topic that they wait for. It drops them if their mark is outdated.
func (c *commitGate) pass(s *survey) (topic string) {
	if c.mark == nil || c.mark.outdated(s) {
		c.mark = nil
		return ""
	}
	if topic = c.mark.unreached(s); topic == "" {
		c.passed, c.passedAt, c.mark = c.held, c.mark.at, nil
	}
	return topic
}

// due returns the offsets of a group that have passed, and that the target lacks. It omits those
// beyond the source's present offset: the group was reset since, or its topic recreated.
func (c *commitGate) due(s *survey, g *group) (due []groupOffset) {
	for _, o := range g.offsets {
		passed, ok := c.passed[groupPartition{g.name, o.partition}]
		if p := s.topic(o.partition.Topic).partition(o.partition); !ok || p == nil || o.promoted || passed.At > min(p.End, o.source.At) {
			continue
		}
		if o.source, o.translated = passed, passed.At; !o.copied() {
			due = append(due, o)
		}
	}
	return due
}
