package state

import (
	"context"
	"fmt"
	"sort"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// This file translates source offsets into target offsets. The two drift apart at each gap, such as an aborted
// transaction. If the source's records 0-4 and 8-9 are copied, they become 0-4 and 5-6, which are two spans.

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

// offsetMap finds a partition's spans, in bounded memory. The Copied entries in the state topic have all spans. The map
// has a section for each recent span, and merges older spans into shared sections. Such a section only says where in
// the state topic to read its spans. A partition without gaps has one section.
type offsetMap struct {
	sections []section // ascending
	spans    int64     // how many spans all sections have
}

// section is one or more consecutive spans. It covers the source offsets from source up to, but not including, end.
type section struct {
	source, end int64
	target      int64    // the target offset of the first record
	spans       int64    // how many spans it has
	from        position // where the state topic has the Copied entry of the first span
}

const (
	// maxSections is the number of sections at which the older ones are merged.
	maxSections = 96
	// recentSections is how many of the last sections are not merged, because most groups' commits are near the end.
	recentSections = 32
	// A merged section has at most 1/16 of all spans. Two neighbors that stay apart have more than that together, so
	// fewer than 32 old sections remain after a merge.
	mergedFraction = 16
)

// add appends a span, whose Copied entry is at the given position.
func (m *offsetMap) add(s Span, at position) {
	if n := len(m.sections); n > 0 {
		last := &m.sections[n-1]
		continuesLast := last.end == s.Source && last.target+last.end-last.source == s.Target
		if continuesLast {
			last.end += s.Count
			return
		}
	}
	m.spans++
	m.sections = append(m.sections, section{source: s.Source, end: s.Source + s.Count, target: s.Target, spans: 1, from: at})
	if len(m.sections) >= maxSections {
		m.mergeOldSections()
	}
}

func (m *offsetMap) mergeOldSections() {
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
		more, err := l.readSection(ctx, name, s, offset, visit)
		if err != nil || !more {
			return err
		}
	}
	return nil
}

// readSection is Spans for one merged section, whose spans it reads from the state topic. more is false if visit has
// returned false.
func (l *Log) readSection(
	ctx context.Context, name cluster.Partition, s section, offset int64, visit func(Span) bool,
) (more bool, err error) {
	more = true
	reachedEnd := false
	err = l.copies(ctx, name, s.from, func(span Span) bool {
		end := span.Source + span.Count
		if end > max(offset, s.source) { // the first entry may begin with spans of the previous section
			more = visit(span)
		}
		reachedEnd = end >= s.end
		return more && !reachedEnd
	})
	if err == nil && more && !reachedEnd {
		err = fmt.Errorf("the state topic %s lacks a part of the offset map of %s", l.ref.Topic, name)
	}
	return more, err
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
