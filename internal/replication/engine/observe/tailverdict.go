package observe

import (
	"bytes"
	"context"
	"slices"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file judges whether the source still has the tail of a copy: the last records that were copied.
//
// Say that the last copied records are at offsets 7, 8 and 9. If the source has another record at 8, it has lost
// records. If it has none at 8, but its record at 9 has the same key, compaction may explain that. The caller deals
// with the copied records that are still missing when the read is over (lastrecords.go).
//
// A loss sets the verdict's StopCause. The verdict is Inconclusive if compaction has removed the records that would
// show a loss. It then proves nothing, and the run may compare all keys of both sides instead.

// fingerprint identifies a record of the source.
type fingerprint struct {
	offset int64
	hash   state.Hash
	key    []byte // nil if the record has none, or if the fingerprint comes from the state
}

// tailVerdict is the result of the comparison so far.
type tailVerdict struct {
	TailCheck // has the fields StopCause and Inconclusive
	// missing begins as all the copied records that are to be compared. A record leaves it when the source shows the
	// same record, or a later one that may have replaced it in a compaction.
	missing []fingerprint
	// lastMatchOffset is the last offset at which both sides have the same record, or noOffset.
	lastMatchOffset int64
}

// decided reports whether no further record can change the verdict.
func (v tailVerdict) decided() bool { return v.StopCause != nil || v.Inconclusive }

// lastMissingOffset returns the offset of the last missing record. There must be one.
func (v tailVerdict) lastMissingOffset() int64 { return v.missing[len(v.missing)-1].offset }

// searchSource looks for the copied records on the source, and sets the verdict or the error of each search.
func (c Comparer) searchSource(ctx context.Context, searches []*tailSearch) {
	ranges := make([]cluster.Range, len(searches))
	for i, s := range searches {
		ranges[i] = s.begin()
	}
	for i, err := range c.Source.ScanEach(ctx, ranges, cluster.Committed) {
		searches[i].Err = err
	}
}

// begin starts the verdict, and returns the read that completes it. That goes from the first copied record up to the
// copy's position or the source's last stable offset, whichever is lower, and stops early once the verdict is decided.
func (s *tailSearch) begin() cluster.Range {
	from := cluster.Read{Ref: s.Source}
	rules := tailRules{lastCopiedOffset: noOffset, isMirror: s.IsMirror, compactedBelow: s.CompactedBelow}
	if len(s.copied) > 0 {
		from.Offset = max(s.copied[0].offset, s.SourceBounds.Start)
		rules.lastCopiedOffset = s.copied[len(s.copied)-1].offset
	} else {
		// The copy is a mirror, in which no record was found to compare. Read the source from the first offset that
		// both sides should have.
		from.Offset = s.firstCommonOffset()
	}
	end := min(s.Stored.SourcePosition, s.SourceBounds.LastStable)
	deletedOrUnstable := func(f fingerprint) bool { return f.offset < from.Offset || f.offset >= end }

	s.verdict = tailVerdict{missing: slices.DeleteFunc(s.copied, deletedOrUnstable), lastMatchOffset: noOffset}
	return cluster.Range{From: from, End: end, Visit: func(r *cluster.Record) bool {
		s.verdict = rules.judge(s.verdict, fingerprint{r.Offset, state.Fingerprint(r), r.Key})
		return !s.verdict.decided()
	}}
}

// tailRules say which differences compaction can explain.
type tailRules struct {
	// lastCopiedOffset is the offset of the last copied record, or noOffset.
	lastCopiedOffset int64
	// isMirror says that the copied records were read from the target, which compacts too.
	isMirror bool
	// compactedBelow is the offset below which either side may have compacted.
	compactedBelow int64
}

// judge takes the verdict so far and the source's next record, and returns the new verdict. It neither modifies nor
// retains its arguments.
//
// Say that the copied records 7, 8 and 9 have the keys a, b and b, and that compactedBelow is 10:
//
//	the source's record  missing  lastMatchOffset
//	none yet             7, 8, 9  noOffset
//	7, the same          8, 9     7
//	9, the same          none     9
//
// Record 9 also explains why the source lacks 8: it has the same key, and 8 lies below compactedBelow. If compactedBelow
// were 0, record 8 would stay missing. The caller would then see from lastMatchOffset that the source has a copied record
// after the missing one, so that its log was not cut off there.
func (rules tailRules) judge(verdict tailVerdict, source fingerprint) tailVerdict {
	i := slices.IndexFunc(verdict.missing, func(f fingerprint) bool { return f.offset == source.offset })
	wasCopied := i >= 0
	switch {
	case wasCopied && verdict.missing[i].hash == source.hash:
		verdict.lastMatchOffset = source.offset
	case !wasCopied && rules.isMirror && source.offset < rules.compactedBelow:
		// Only the source has this record, at an offset where the mirror may have compacted it away. So it is no sign
		// of a loss. What follows depends on where it lies. Say that the mirror's last record is at 9:
		//
		//   - A record at 8 is skipped, because the comparison of record 9 is still to come.
		//   - A record at 10 means that the mirror may have compacted away the very last records that were copied. Nothing
		//     then shows whether the source still has the same ones.
		verdict.Inconclusive = source.offset > rules.lastCopiedOffset
	default: // the source has another record here than the copy, or one that the copy lacks
		verdict.StopCause = errRecordReplaced(source.offset)
	}
	// A copied record is no longer missing if it has just matched, or if the source's record may have replaced it.
	explained := func(f fingerprint) bool { return f.offset == verdict.lastMatchOffset || rules.supersedes(source, f) }
	if slices.ContainsFunc(verdict.missing, explained) {
		verdict.missing = slices.DeleteFunc(slices.Clone(verdict.missing), explained)
	}
	return verdict
}

// supersedes reports whether compaction may have removed a copied record because of a later one with its key.
func (rules tailRules) supersedes(later, copied fingerprint) bool {
	return copied.offset < min(later.offset, rules.compactedBelow) && copied.key != nil && bytes.Equal(copied.key, later.key)
}
