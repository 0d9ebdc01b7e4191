package migrate

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"sync/atomic"

	"github.com/iggykafka/gateway/internal/feature/migrate/cluster"
	"github.com/iggykafka/gateway/internal/feature/migrate/state"
)

// Verification is the result of comparing both sides.
type Verification struct {
	Equal    bool            `json:"equal"`
	Topics   []VerifiedTopic `json:"topics"`
	Findings []Finding       `json:"findings"`
	// Offsets is the migration's mode.
	Offsets Offsets `json:"offsets"`
}

// VerifiedTopic counts a topic's records.
type VerifiedTopic struct {
	Name string `json:"name"`
	// Equal records are the same on both sides.
	Equal int64 `json:"equal"`
	// Removed records were copied, and retention or compaction has since removed them on the source.
	Removed int64 `json:"removed"`
	// SourceOnly records are still on the source, but the target has removed their copies since finish, or compacted a mirror.
	SourceOnly int64 `json:"source_only"`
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
// at the same offsets or along the offset map, and counts them in compared.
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
	if err := m.requireTopics(s.source); err != nil {
		return nil, err
	}
	if len(s.topics) == 0 {
		return nil, errNoTopics
	}
	var f findings
	s.warn(&f)
	result := &Verification{Equal: true, Topics: []VerifiedTopic{}, Offsets: m.offsets()}
	for _, t := range s.topics {
		verified, err := m.verifyTopic(ctx, s, t, compared)
		if err != nil {
			return nil, err
		}
		reportDeleted(t, &f)
		result.Topics, result.Equal = append(result.Topics, verified), result.Equal && verified.Different == 0
	}
	if result.Findings = f.sorted(); !result.Equal {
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
	sourceCleanup, err := cleanupOf(ctx, m.source, t.name)
	if err != nil {
		return v, err
	}
	targetCleanup, err := cleanupOf(ctx, m.target, t.name)
	if err != nil {
		return v, err
	}
	for _, name := range t.source.Partitions() {
		p := t.partition(name)
		if p == nil {
			v.differ("partition %d has not been copied", name.Index)
			continue
		}
		if p.Stale {
			v.differ("partition %d: %s", name.Index, staleKeys)
		}
		if from := s.from[name]; from.Stable < from.End {
			v.differ("partition %d: %s", name.Index, openTransaction(from))
		}
		// The survey's end of the target can be older than the state.
		now, err := m.target.Bounds(ctx, []cluster.Partition{name})
		if err != nil {
			return v, err
		}
		c := comparison{
			VerifiedTopic: &v, name: name, state: p, finished: t.state.Finished, compared: compared,
			source: &cursor{cluster: m.source, ref: t.sourceRef(name), start: s.from[name].Start, end: s.from[name].Stable, cleanup: sourceCleanup},
			target: &cursor{cluster: m.target, ref: t.targetRef(name), start: now[name].Start, end: min(now[name].End, max(s.to[name].End, p.End)), cleanup: targetCleanup},
		}
		if s.same {
			err = c.runMirror(ctx)
		} else {
			err = c.run(ctx, m.log)
		}
		if err != nil {
			return v, err
		}
	}
	return v, nil
}

// cursor is at one record of a partition, which is nil at the end.
type cursor struct {
	cluster    *cluster.Cluster
	ref        cluster.Ref
	start, end int64
	cleanup

	*cluster.Record
	next  func() (*cluster.Record, bool)
	fresh bool // start was listed since the cursor last moved
	err   error
}

// open moves to the first record. The caller must call stop.
func (r *cursor) open(ctx context.Context, isolation cluster.Isolation) (stop func()) {
	r.next, stop = iter.Pull(func(yield func(*cluster.Record) bool) {
		err := r.cluster.Scan(ctx, cluster.Read{Ref: r.ref, Offset: r.start}, r.end, isolation, yield)
		r.err = cmp.Or(r.err, err)
	})
	r.advance()
	return stop
}

func (r *cursor) advance() {
	r.Record, _ = r.next()
	r.fresh = false
}

func (r *cursor) at(offset int64) bool     { return r.Record != nil && r.Offset == offset }
func (r *cursor) before(offset int64) bool { return r.Record != nil && r.Offset < offset }

// removed reports whether compaction or retention explains why there is no record at an offset.
func (r *cursor) removed(ctx context.Context, offset int64) bool {
	return r.compacts || r.deleted(ctx, offset)
}

// deleted reports whether an offset is below the log start offset.
func (r *cursor) deleted(ctx context.Context, offset int64) bool {
	if offset >= r.start && !r.fresh {
		bounds, err := r.cluster.Bounds(ctx, []cluster.Partition{r.ref.Partition})
		r.start, r.fresh, r.err = bounds[r.ref.Partition].Start, true, cmp.Or(r.err, err)
	}
	return offset < r.start
}

// comparison walks one partition on both sides.
type comparison struct {
	*VerifiedTopic
	name           cluster.Partition
	state          *state.Partition
	finished       bool
	source, target *cursor
	compared       *atomic.Int64
}

func (c *comparison) note(format string, args ...any) {
	c.differ("partition %d: "+format, append([]any{c.name.Index}, args...)...)
}

func (c *comparison) run(ctx context.Context, log *state.Log) error {
	defer c.source.open(ctx, cluster.Committed)()
	defer c.target.open(ctx, cluster.Uncommitted)()
	if err := log.Spans(ctx, c.name, 0, func(s state.Span) bool { return c.span(ctx, s) }); err != nil {
		return err
	}
	if err := cmp.Or(c.source.err, c.target.err); err != nil {
		return err
	}
	c.unmapped(c.state.Next, c.state.End)
	for ; c.source.Record != nil; c.source.advance() {
		c.note("source offset %d has not been copied yet", c.source.Offset)
	}
	for ; c.target.Record != nil; c.target.advance() {
		if c.finished {
			c.Newer++
		} else {
			c.note("target offset %d is not a confirmed copy", c.target.Offset)
		}
	}
	if c.target.end < c.state.End && c.Different == 0 {
		c.note("the target's log ends at offset %d, not %d", c.target.end, c.state.End)
	}
	return cmp.Or(c.source.err, c.target.err)
}

// unmapped reports the records before two offsets, which no span has covered.
func (c *comparison) unmapped(source, target int64) {
	for ; c.source.before(source); c.source.advance() {
		c.note("source offset %d was not copied", c.source.Offset)
	}
	for ; c.target.before(target); c.target.advance() {
		c.note("target offset %d is not a copy", c.target.Offset)
	}
}

func (c *comparison) span(ctx context.Context, s state.Span) bool {
	c.unmapped(s.Source, s.Target)
	for i := range s.Count {
		source, target := s.Source+i, s.Target+i
		onSource, onTarget := c.source.at(source), c.target.at(target)
		switch {
		case !onTarget && !(c.finished && c.target.removed(ctx, target)):
			c.note("the copy of source offset %d is missing at target offset %d", source, target)
		case !onSource && !c.source.removed(ctx, source):
			c.note("target offset %d is a copy of offset %d, where the source has no committed record", target, source)
		case !onSource:
			c.Removed++
		case !onTarget && c.mustRemain(target):
			c.note("the copy of source offset %d is missing at target offset %d, and no later record replaces it", source, target)
		case !onTarget:
			c.SourceOnly++
		case difference(c.source.Record, c.target.Record) != "":
			c.note("source offset %d and target offset %d differ in their %s", source, target, difference(c.source.Record, c.target.Record))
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

// mustRemain reports whether the source's record is the last of a compacted target, which keeps that unless it is a tombstone.
func (c *comparison) mustRemain(target int64) bool {
	return c.target.compacts && target == c.target.end-1 && c.source.Value != nil && !(c.target.deletes && target < c.target.start)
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
