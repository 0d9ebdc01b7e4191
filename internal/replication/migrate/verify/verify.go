// Package verify compares both sides of a migration record by record, and changes neither.
//
// It trusts the state only for the offset map. A topic or partition that is unknown counts as different.
package verify

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"sync/atomic"

	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// Verification is the result of comparing both sides.
type Verification struct {
	Equal    bool             `json:"equal"`
	Topics   []VerifiedTopic  `json:"topics"`
	Findings []assess.Finding `json:"findings"`
	LeftOut  []string         `json:"left_out,omitempty"`
	// Offsets is the migration's mode.
	Offsets pair.Offsets `json:"offsets"`
}

// VerifiedTopic counts a topic's records.
type VerifiedTopic struct {
	Name string `json:"name"`
	// Equal records are the same on both sides.
	Equal int64 `json:"equal"`
	// Removed records were copied, and retention or compaction has since removed them on the source.
	Removed int64 `json:"removed"`
	// SourceOnly records are still on the source, but the target has removed their copies: by retention or compaction
	// since finish, or by the compaction of a mirror.
	SourceOnly int64 `json:"source_only"`
	// Newer records were written to the target after the topic was finished.
	Newer int64 `json:"newer"`
	// Different records differ, are missing on the target, or are there without having been copied.
	Different int64 `json:"different"`
	// Examples describes the first differences.
	Examples []string `json:"examples"`
}

const maxExamples = 5

// differ counts a difference, and keeps the description of the first few.
func (v *VerifiedTopic) differ(format string, args ...any) {
	v.Different++
	if len(v.Examples) < maxExamples {
		v.Examples = append(v.Examples, fmt.Sprintf(format, args...))
	}
}

// ErrDifferent says that Verify has found a difference.
var ErrDifferent = errors.New("the target differs from the source")

// Verify compares the source's committed records with the target's, one by one. It pairs them by their offsets, or
// through the offset map if offsets are translated. It counts them in compared as it goes, for a progress display.
func Verify(ctx context.Context, p *pair.Pair, compared *atomic.Int64) (*Verification, error) {
	source, _, err := p.Open(ctx)
	err = cmp.Or(err, p.RequireStarted(), p.RequireTopics(source))
	if err != nil {
		return nil, err
	}
	s, err := observe.New(p, observe.CommandRetries).Snapshot(ctx, p.RunsScope())
	if err != nil {
		return nil, err
	}
	if len(s.Topics) == 0 {
		return nil, pair.ErrNoTopics
	}
	verdict := assess.Assess(assess.Input{Snapshot: s, Options: p.Options})
	result := &Verification{Equal: true, Topics: []VerifiedTopic{}, Findings: []assess.Finding{}, Offsets: p.Offsets(), LeftOut: verdict.Exclusions}
	for _, problem := range verdict.Problems {
		if problem.Kind == assess.Notice || problem.Kind == assess.DeletedOnSource {
			result.Findings = append(result.Findings, assess.FindingsOf([]assess.Problem{problem})...)
		}
	}
	for i, t := range s.Topics {
		verified, err := verifyTopic(ctx, p, t, verdict.Topics[i], compared)
		if err != nil {
			return nil, err
		}
		result.Topics = append(result.Topics, verified)
		result.Equal = result.Equal && verified.Different == 0
	}
	if !result.Equal {
		return result, ErrDifferent
	}
	return result, nil
}

// verifyTopic compares the partitions of one topic. The verdict's serious problems count as differences too.
func verifyTopic(ctx context.Context, sides *pair.Pair, t *observe.Topic, verdict assess.Topic, compared *atomic.Int64) (VerifiedTopic, error) {
	v := VerifiedTopic{Name: t.Name, Examples: []string{}}
	for _, p := range verdict.Problems {
		if countsAsDifference(p, t) {
			v.differ("%s", p.MessageWithPartition())
		}
	}
	if !assess.Copyable(t) || (!t.SourceConfigs.Known() && !t.Finished()) {
		return v, nil
	}
	if t.Stored == nil {
		v.differ("the topic has not been copied")
		return v, nil
	}
	onSource := t.SourceConfigs.Value.Effective
	onTarget, err := sides.Target.DescribeTopic(ctx, t.Name)
	err = cmp.Or(err, t.SourceConfigs.Err)
	if err != nil {
		return v, err
	}
	for _, partition := range t.Partitions {
		name, p, from := partition.Name, partition.Stored(), partition.SourceBounds.Value
		if !partition.SourceBounds.Known() || !partition.TargetBounds.Known() {
			continue
		}
		if p == nil {
			v.differ("partition %d has not been copied", name.Index)
			continue
		}
		// A run may have copied more between the snapshot's reads of the target and of the state, so read the target's
		// end again.
		now, err := sides.Target.Bounds(ctx, []cluster.Partition{name})
		if err != nil {
			return v, err
		}
		c := comparison{
			VerifiedTopic: &v, name: name, state: p, finished: t.Stored.Finished, compared: compared,
			source: &cursor{
				cluster: sides.Source, ref: partition.SourceRef(), start: from.Start, end: from.LastStable,
				compacts: onSource.Compacts(), deletes: onSource.Deletes(), compactedBelow: partition.CompactedBelow(),
			},
			target: &cursor{
				cluster: sides.Target, ref: partition.TargetRef(), start: now[name].Start,
				end:      min(now[name].End, max(partition.TargetBounds.Value.End, p.TargetEnd)),
				compacts: onTarget.Effective.Compacts(), deletes: onTarget.Effective.Deletes(),
			},
		}
		if sides.SameOffsets() {
			c.target.compactedBelow = t.Stored.CompactedBelow(name.Index)
			err = c.runMirror(ctx)
		} else {
			err = c.run(ctx, sides.StateLog)
		}
		if err == nil && !c.finished && c.source.start < c.source.compactedBelow {
			err = c.keys(ctx, sides)
		}
		if err != nil {
			return v, err
		}
	}
	return v, nil
}

// countsAsDifference reports whether one of the verdict's problems makes a topic differ, whatever its records are.
func countsAsDifference(p assess.Problem, t *observe.Topic) bool {
	switch {
	case p.Kind == assess.TransactionOpen:
		return true
	case p.Kind == assess.Stale:
		return t.Finished() // before that, the comparison decides whether the topic is stale
	case p.Kind == assess.Diverged && !t.RecreatedOnSource():
		return false // the comparison names the records that the topic lacks
	}
	return p.Severity == assess.Error
}

// keys reports the keys that the source has deleted, and that the target still has. The comparison of records cannot
// find them: such a record looks like any other that the source has compacted away.
func (c *comparison) keys(ctx context.Context, sides *pair.Pair) error {
	found, err := observe.Comparer{Source: sides.Source, Target: sides.Target}.CompareKeys(ctx, observe.CopiedRange{
		Source: c.source.ref, Target: c.target.ref, SourcePosition: min(c.state.SourcePosition, c.source.end), TargetEnd: min(c.state.TargetEnd, c.target.end),
	})
	if err != nil {
		return err
	}
	kept, err := found.LeftoverCount(ctx, sides.StateLog, c.name, c.source.deletes || sides.SameOffsets())
	if kept > 0 {
		c.note("the target keeps %d keys that the source has deleted or lost; %s", kept, observe.SaveAndRecopyAdvice)
	}
	return err
}

// cursor reads one side's partition from start to end, one record at a time. Its Record is nil after the last.
type cursor struct {
	cluster    *cluster.Cluster
	ref        cluster.Ref
	start, end int64
	// compacts and deletes are the topic's cleanup.policy.
	compacts, deletes bool
	// compactedBelow is the offset below which the side may have compacted, under its present or an earlier policy.
	compactedBelow int64

	*cluster.Record
	next  func() (*cluster.Record, bool)
	fresh bool // start has been read again since the cursor last moved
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
	return r.compacts || offset < r.compactedBelow || r.deleted(ctx, offset)
}

// deleted reports whether an offset is below the log start offset. Retention goes on during the comparison, so it reads
// the log start offset again if necessary, at most once for each record.
func (r *cursor) deleted(ctx context.Context, offset int64) bool {
	if offset >= r.start && !r.fresh {
		bounds, err := r.cluster.Bounds(ctx, []cluster.Partition{r.ref.Partition})
		r.start, r.fresh = bounds[r.ref.Partition].Start, true
		r.err = cmp.Or(r.err, err)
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

// note counts a difference in this partition.
func (c *comparison) note(format string, args ...any) {
	c.differ("partition %d: "+format, append([]any{c.name.Index}, args...)...)
}

// run compares a partition with translated offsets. It follows the spans of the offset map, and then judges the records
// that either side has after the last span.
func (c *comparison) run(ctx context.Context, log *state.Log) error {
	defer c.source.open(ctx, cluster.Committed)()
	defer c.target.open(ctx, cluster.Uncommitted)()
	if err := log.Spans(ctx, c.name, 0, func(s state.Span) bool { return c.span(ctx, s) }); err != nil {
		return err
	}
	if err := cmp.Or(c.source.err, c.target.err); err != nil {
		return err
	}
	c.unmapped(c.state.SourcePosition, c.state.TargetEnd)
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
	if c.target.end < c.state.TargetEnd && c.Different == 0 {
		c.note("the target's log ends at offset %d, not %d", c.target.end, c.state.TargetEnd)
	}
	return cmp.Or(c.source.err, c.target.err)
}

// unmapped reports the records before a source offset and a target offset as differences, because no span covers them.
func (c *comparison) unmapped(source, target int64) {
	for ; c.source.before(source); c.source.advance() {
		c.note("source offset %d was not copied", c.source.Offset)
	}
	for ; c.target.before(target); c.target.advance() {
		c.note("target offset %d is not a copy", c.target.Offset)
	}
}

// span compares the records of one span. It returns false if a read has failed.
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
		c.compared.Add(1)
		if c.source.err != nil || c.target.err != nil {
			return false
		}
	}
	return true
}

// mustRemain reports whether the copy of the source's current record cannot have been compacted away, because it is the
// last record of the target's log and is no tombstone. It is false if retention has deleted the copy.
func (c *comparison) mustRemain(target int64) bool {
	isLast := target == c.target.end-1
	isTombstone := c.source.Value == nil
	deletedByRetention := c.target.deletes && target < c.target.start
	return c.target.compacts && isLast && !isTombstone && !deletedByRetention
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
