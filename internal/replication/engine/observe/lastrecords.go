package observe

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file finds out whether the source has lost copied records and then grown again, as after an unclean leader
// election. It takes the last records that were copied, and looks for them on the source. If the source has other records
// there, it has lost the copied ones. If it only lacks them, retention or compaction may explain that.

// CopiedPartition is a partition that is being copied, with its state.
type CopiedPartition struct {
	Source, Target cluster.Ref
	Stored         *state.Partition
	IsMirror       bool
	// CompactedBelow is the offset below which either side may have compacted.
	CompactedBelow int64
}

// TailCheck is the outcome of [Comparer.CompareAllLastRecords].
type TailCheck struct {
	StopCause error
	// Inconclusive is true if compaction has removed the records that would show a loss.
	Inconclusive bool
}

// Tail is a partition to be checked for a lost tail, with the outcome so far. The checks take many tails at once, so that
// a distant source does not cost a round trip for each. They skip a tail that has a stop cause or an error already.
type Tail struct {
	CopiedPartition
	SourceBounds cluster.Bounds
	// Epoch is a leader epoch in which the source's log is known to have reached the offset ReachedInEpoch, or -1. Only
	// [Comparer.CheckEpochEnds] needs them.
	Epoch          int32
	ReachedInEpoch int64

	TailCheck
	// Err says why the check is incomplete.
	Err error
}

func (t *Tail) settled() bool { return t.StopCause != nil || t.Err != nil }

// lastRecords is the number of a mirror's records that CompareAllLastRecords compares. The last record alone is not enough. If
// the source loses only a commit marker, it can abort that transaction, whose records need not be the last ones.
const lastRecords = 16

// CompareAllLastRecords checks that the source still has the last records that were copied, and no others between them and
// the copy's position. Only committed records are copied, but the source can have their transaction open again if it has
// lost the commit marker. The check is then incomplete until that transaction ends, and the error is temporary.
//
// It sets the outcome of each tail. Its own error is fatal, and the outcomes must then be ignored.
func (c Comparer) CompareAllLastRecords(ctx context.Context, tails []*Tail) error {
	for some := range slices.Chunk(tails, cluster.RangesPerFetch) { // this limits the fingerprints in memory
		if err := c.compareStableRecords(ctx, some); err != nil {
			return err
		}
	}
	for _, t := range tails {
		if !t.settled() && t.SourceBounds.LastStable < t.Stored.SourcePosition {
			t.Err = fmt.Errorf("the source has a transaction open at offset %d, which was copied: %w",
				t.SourceBounds.LastStable, cluster.ErrAgain)
		}
	}
	return nil
}

// tailSearch is a tail while its records are compared.
type tailSearch struct {
	*Tail
	copied  []fingerprint // the records to look for on the source
	verdict tailVerdict
}

// compareStableRecords makes the comparison below the source's last stable offset. The search of the source decides the
// outcome if it finds a stop cause or is inconclusive. Otherwise, any copied records that it has not found need a reason.
func (c Comparer) compareStableRecords(ctx context.Context, tails []*Tail) error {
	var searches []*tailSearch
	for _, t := range tails {
		if t.settled() {
			continue
		}
		t.StopCause = CheckSourceEnd(t.SourceBounds.End, t.Stored)
		if t.StopCause == nil && t.Stored.RecordCount != 0 {
			searches = append(searches, &tailSearch{Tail: t})
		}
	}
	c.findLastCopied(ctx, searches)
	c.searchSource(ctx, slices.DeleteFunc(slices.Clone(searches), (*tailSearch).settled))
	for _, s := range searches {
		s.TailCheck = s.verdict.TailCheck
		if s.Err == nil && !s.verdict.decided() && len(s.verdict.missing) > 0 {
			s.TailCheck, s.Err = c.explainMissing(ctx, s.CopiedPartition, s.verdict)
		}
		if cluster.IsFatal(ctx, s.Err) {
			return s.Err
		}
	}
	return nil
}

// findLastCopied sets the records to look for on the source. For a translated copy that is the last one, whose
// hash is in the state. A mirror's are read from the target, down to the source's log start offset at most.
func (c Comparer) findLastCopied(ctx context.Context, searches []*tailSearch) {
	var mirrors []*tailSearch
	for _, s := range searches {
		if s.IsMirror {
			mirrors = append(mirrors, s)
		} else {
			s.copied = []fingerprint{{offset: s.Stored.LastSourceOffset, hash: s.Stored.LastRecordHash}}
		}
	}
	// A log may end with offsets that have no records, so the search goes backwards in growing steps.
	const stepGrowth = 16
	var searched int64 // the number of offsets at the end of each log that have been read
	for step := int64(lastRecords); len(mirrors) > 0; step *= stepGrowth {
		ranges := make([]cluster.Range, len(mirrors))
		for i, s := range mirrors {
			end := s.Stored.TargetEnd - searched
			from := cluster.Read{Ref: s.Target, Offset: max(end-step, s.firstCommonOffset())}
			ranges[i] = cluster.Range{From: from, End: end, Visit: s.addCopied}
		}
		for i, err := range c.Target.ScanEach(ctx, ranges, cluster.Uncommitted) {
			err = markDamage(err)
			if errors.Is(err, errDamaged) {
				err = fmt.Errorf("%w; %s", err, RecopyAdvice)
			}
			mirrors[i].Err = err
		}
		searched += step
		mirrors = slices.DeleteFunc(mirrors, func(s *tailSearch) bool {
			return s.Err != nil || len(s.copied) > 0 || s.Stored.TargetEnd-searched <= s.firstCommonOffset()
		})
	}
}

// firstCommonOffset returns the first offset that both a mirror and its source should have.
func (s *tailSearch) firstCommonOffset() int64 {
	return max(s.SourceBounds.Start, s.Stored.FirstMirroredOffset())
}

func (s *tailSearch) addCopied(r *cluster.Record) (more bool) {
	if len(s.copied) == lastRecords {
		s.copied = s.copied[1:]
	}
	s.copied = append(s.copied, fingerprint{r.Offset, state.Fingerprint(r), bytes.Clone(r.Key)})
	return true
}

// explainMissing decides why the source lacks some of the last copied records. The result is empty if retention has
// deleted them or the topic is gone, inconclusive if compaction may have removed them, and otherwise a stop cause.
func (c Comparer) explainMissing(ctx context.Context, partition CopiedPartition, verdict tailVerdict) (TailCheck, error) {
	bounds, err := c.Source.Bounds(ctx, []cluster.Partition{partition.Source.Partition})
	source, known := bounds[partition.Source.Partition]
	if !known || verdict.lastMissingOffset() < source.Start {
		return TailCheck{}, err
	}
	compacted, err := c.mayBeCompactedAway(ctx, partition, verdict)
	if compacted || err != nil {
		return TailCheck{Inconclusive: true}, err
	}
	return TailCheck{StopCause: errRecordReplaced(verdict.lastMissingOffset())}, nil
}

// mayBeCompactedAway reports whether compaction may have removed the missing records from the source.
func (c Comparer) mayBeCompactedAway(ctx context.Context, partition CopiedPartition, verdict tailVerdict) (bool, error) {
	if verdict.lastMissingOffset() < partition.CompactedBelow { // a run has seen compaction on, or cannot rule it out
		return true, nil
	}
	configs, err := c.Source.DescribeTopic(ctx, partition.Source.Topic)
	if err != nil {
		return false, err
	}
	if configs.Effective.Compacts() { // it has just been turned on
		return true, nil
	}
	// It may also have been turned on and off again without a run seeing that. That is assumed only if the source still
	// has a copied record after the missing ones, which shows that its log was not cut off there.
	if verdict.lastMissingOffset() >= verdict.lastMatchOffset {
		return false, nil
	}
	// Even then, compaction explains neither a record without a key, nor one that is now in an aborted transaction.
	missing := map[int64]copiedRecord{}
	for _, record := range verdict.missing {
		missing[record.offset] = copiedRecord{hasKey: record.key != nil}
	}
	unexplainedOffset, err := c.lastUnexplained(ctx, partition.Source, missing)
	return unexplainedOffset == noOffset, err
}
