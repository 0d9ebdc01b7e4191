package state

import (
	"context"
	"fmt"
	"sort"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// Span is records that have consecutive offsets on both sides.
type Span struct{ Source, Target, Count int64 }

func (e *Copied) spans() []Span {
	spans, target := make([]Span, len(e.Batch.SourceRanges)), e.BaseOffset
	for i, r := range e.Batch.SourceRanges {
		spans[i] = Span{r.Offset, target, r.Count}
		target += r.Count
	}
	return spans
}

// offsetMap is an index of a partition's spans, of bounded size. A partition without gaps has one
// section. With many gaps, older spans share sections, and are read from the state topic.
type offsetMap struct {
	sections []section // ascending
	spans    int64
}

// section covers the source offsets from source to end.
type section struct {
	source, end int64
	target      int64 // of the first record
	spans       int64
	from        position // of the first entry
}

const (
	maxSections = 96
	// recentSections are never merged, because most groups are near the end.
	recentSections = 32
	// A merged section has at most this fraction of the spans, so fewer than twice as many remain.
	mergedFraction = 16
)

func (m *offsetMap) add(s Span, at position) {
	if n := len(m.sections); n > 0 {
		if last := &m.sections[n-1]; last.end == s.Source && last.target+last.end-last.source == s.Target {
			last.end += s.Count
			return
		}
	}
	m.spans++
	if m.sections = append(m.sections, section{s.Source, s.Source + s.Count, s.Target, 1, at}); len(m.sections) < maxSections {
		return
	}
	old, kept := len(m.sections)-recentSections, m.sections[:1]
	for _, next := range m.sections[1:old] {
		if last := &kept[len(kept)-1]; last.spans+next.spans <= m.spans/mergedFraction {
			last.end, last.spans = next.end, last.spans+next.spans
		} else {
			kept = append(kept, next)
		}
	}
	m.sections = append(kept, m.sections[old:]...)
}

// Spans visits the spans of a partition that end after a source offset, in order, until visit
// returns false. The first span may begin before the offset.
func (l *Log) Spans(ctx context.Context, name cluster.Partition, offset int64, visit func(Span) bool) error {
	sections := l.State.Partition(name).offsets.sections
	first := sort.Search(len(sections), func(i int) bool { return sections[i].end > offset })
	for _, s := range sections[first:] {
		if s.spans == 1 {
			if !visit(Span{s.source, s.target, s.end - s.source}) {
				return nil
			}
			continue
		}
		more, complete := true, false
		if err := l.copies(ctx, name, s.from, func(span Span) bool {
			end := span.Source + span.Count
			if end > max(offset, s.source) {
				more = visit(span)
			}
			complete = end >= s.end
			return more && !complete
		}); err != nil || !more {
			return err
		}
		if !complete {
			return fmt.Errorf("the state topic %s lacks a part of the offset map of %s", l.ref.Topic, name)
		}
	}
	return nil
}

// Translate returns the target offset of the first copied record at or after a source offset, or the
// offset after the last copied record. ok is false if the copy has not reached the offset.
func (l *Log) Translate(ctx context.Context, name cluster.Partition, offset int64) (target int64, ok bool, err error) {
	p := l.State.Partition(name)
	if p == nil || offset > p.SourcePosition {
		return 0, false, nil
	}
	if l.State.Claim.SameOffsets {
		return offset, true, nil
	}
	target = p.TargetEnd
	err = l.Spans(ctx, name, offset, func(s Span) bool {
		target = s.Target + max(0, offset-s.Source)
		return false
	})
	return target, err == nil, err
}
