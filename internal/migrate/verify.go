package migrate

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/internal/migrate/cluster"
	"github.com/iggykafka/gateway/internal/migrate/state"
)

// Verification is the result of comparing both sides.
type Verification struct {
	Equal  bool            `json:"equal"`
	Topics []VerifiedTopic `json:"topics"`
}

// VerifiedTopic counts a topic's records.
type VerifiedTopic struct {
	Name string `json:"name"`
	// Equal records are the same on both sides.
	Equal int64 `json:"equal"`
	// Removed records were copied, and retention or compaction has since removed them on one side.
	Removed int64 `json:"removed"`
	// Newer records were written to the target after the topic was finished.
	Newer int64 `json:"newer"`
	// Different records differ, are missing on the target, or are there without having been copied.
	Different int64 `json:"different"`
	// Examples describes the first differences.
	Examples []string `json:"examples"`
}

const maxExamples = 5

func (v *VerifiedTopic) differ(format string, args ...any) {
	if v.Different++; len(v.Examples) < maxExamples {
		v.Examples = append(v.Examples, fmt.Sprintf(format, args...))
	}
}

// ErrDifferent says that Verify has found a difference.
var ErrDifferent = errors.New("the target differs from the source")

// Verify changes nothing. It compares the source's committed records with the target's, one by one
// along the offset map, and counts them in compared.
func (m *Migration) Verify(ctx context.Context, compared *atomic.Int64) (*Verification, error) {
	if _, _, err := m.open(ctx); err != nil {
		return nil, err
	}
	if err := m.requireStarted(); err != nil {
		return nil, err
	}
	s, err := m.survey(ctx, m.runsScope())
	if err != nil {
		return nil, err
	}
	if patterns := unmatched(m.options.Selection.Topics, slices.Collect(maps.Keys(s.source.Topics))); len(patterns) > 0 {
		return nil, fmt.Errorf("%q matches no topic of the source", patterns[0])
	}
	result := &Verification{Equal: true, Topics: []VerifiedTopic{}}
	for _, t := range s.topics {
		verified, err := m.verifyTopic(ctx, s, t, compared)
		if err != nil {
			return nil, err
		}
		result.Topics, result.Equal = append(result.Topics, verified), result.Equal && verified.Different == 0
	}
	if !result.Equal {
		return result, ErrDifferent
	}
	return result, nil
}

func (m *Migration) verifyTopic(ctx context.Context, s *survey, t *topic, compared *atomic.Int64) (VerifiedTopic, error) {
	v := VerifiedTopic{Name: t.name, Examples: []string{}}
	if t.obstacle != "" || t.state == nil {
		v.differ("%s", cmp.Or(t.obstacle, "the topic has not been copied"))
		return v, nil
	}
	compacted := false
	if t.state.Finished {
		described, err := describeConfigs(ctx, m.target, t.name)
		if err != nil {
			return v, err
		}
		compacted = slices.ContainsFunc(described.Configs, func(c kadm.Config) bool {
			return c.Key == cleanupPolicy && strings.Contains(c.MaybeValue(), "compact")
		})
	}
	for _, name := range t.source.Partitions() {
		if t.partition(name) == nil {
			v.differ("partition %d has not been copied", name.Index)
			continue
		}
		c := comparison{VerifiedTopic: &v, index: name.Index, state: t.partition(name), finished: t.state.Finished, compacted: compacted, compared: compared}
		if err := c.run(ctx, m, s, t, name); err != nil {
			return v, err
		}
	}
	return v, nil
}

// cursor is at one record of a partition, which is nil at the end.
type cursor struct {
	*cluster.Record
	next func() (*cluster.Record, bool)
	stop func()
	err  error
}

func newCursor(ctx context.Context, c *cluster.Cluster, from cluster.Read, end int64, isolation cluster.Isolation) *cursor {
	r := &cursor{}
	r.next, r.stop = iter.Pull(func(yield func(*cluster.Record) bool) { r.err = c.Scan(ctx, from, end, isolation, yield) })
	r.advance()
	return r
}

func (r *cursor) advance()                 { r.Record, _ = r.next() }
func (r *cursor) at(offset int64) bool     { return r.Record != nil && r.Offset == offset }
func (r *cursor) before(offset int64) bool { return r.Record != nil && r.Offset < offset }

// comparison walks one partition on both sides.
type comparison struct {
	*VerifiedTopic
	index               int32
	state               *state.Partition
	finished, compacted bool
	compared            *atomic.Int64

	source, target *cursor
	targetStart    int64
}

func (c *comparison) run(ctx context.Context, m *Migration, s *survey, t *topic, name cluster.Partition) error {
	// The survey's end of the target can be older than the state.
	now, err := m.target.Bounds(ctx, []cluster.Partition{name})
	if err != nil {
		return err
	}
	c.targetStart = now[name].Start
	end := min(now[name].End, max(s.to[name].End, c.state.End))
	c.source = newCursor(ctx, m.source, cluster.Read{Ref: t.sourceRef(name), Offset: s.from[name].Start}, s.from[name].Stable, cluster.Committed)
	defer c.source.stop()
	c.target = newCursor(ctx, m.target, cluster.Read{Ref: t.targetRef(name), Offset: c.targetStart}, end, cluster.Uncommitted)
	defer c.target.stop()
	if err := m.log.Spans(ctx, name, 0, c.span); err != nil {
		return err
	}
	c.unmapped(c.state.Next, c.state.End)
	for ; c.source.Record != nil; c.source.advance() {
		c.differ("partition %d: source offset %d has not been copied yet", c.index, c.source.Offset)
	}
	for ; c.target.Record != nil; c.target.advance() {
		if c.finished {
			c.Newer++
		} else {
			c.differ("partition %d: target offset %d is not a confirmed copy", c.index, c.target.Offset)
		}
	}
	if end < c.state.End && c.Different == 0 {
		c.differ("partition %d: the target's log ends at offset %d, not %d", c.index, end, c.state.End)
	}
	return cmp.Or(c.source.err, c.target.err)
}

// unmapped reports the records before two offsets, which no span has covered.
func (c *comparison) unmapped(source, target int64) {
	for ; c.source.before(source); c.source.advance() {
		c.differ("partition %d: source offset %d was not copied", c.index, c.source.Offset)
	}
	for ; c.target.before(target); c.target.advance() {
		c.differ("partition %d: target offset %d is not a copy", c.index, c.target.Offset)
	}
}

func (c *comparison) span(s state.Span) bool {
	c.unmapped(s.Source, s.Target)
	for i := range s.Count {
		source, target := s.Source+i, s.Target+i
		onSource, onTarget := c.source.at(source), c.target.at(target)
		switch {
		case !onTarget && !(c.finished && (c.compacted || target < c.targetStart)):
			c.differ("partition %d: the copy of source offset %d is missing at target offset %d", c.index, source, target)
		case !onSource || !onTarget:
			c.Removed++
		case difference(c.source.Record, c.target.Record) != "":
			c.differ("partition %d: source offset %d and target offset %d differ in their %s", c.index, source, target, difference(c.source.Record, c.target.Record))
		default:
			c.Equal++
		}
		if onSource {
			c.source.advance()
		}
		if onTarget {
			c.target.advance()
		}
		if c.compared.Add(1); c.source.err != nil || c.target.err != nil {
			return false
		}
	}
	return true
}

// difference names what differs between a record and its copy, or is empty.
func difference(source, target *cluster.Record) string {
	same := func(a, b []byte) bool { return (a == nil) == (b == nil) && bytes.Equal(a, b) }
	switch {
	case !same(source.Key, target.Key):
		return "keys"
	case !same(source.Value, target.Value):
		return "values"
	case source.Timestamp != target.Timestamp && source.Timestamp >= 0: // Iggy replaces a missing one
		return "timestamps"
	case source.Headers.Len() != target.Headers.Len():
		return "headers"
	}
	for a, b := source.Headers, target.Headers; a.Next() && b.Next(); {
		if !bytes.Equal(a.Name, b.Name) || !same(a.Value, b.Value) {
			return "headers"
		}
	}
	return ""
}
