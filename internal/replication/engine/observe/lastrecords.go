package observe

import (
	"bytes"
	"context"
	"errors"
	"fmt"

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

// TailCheck is the outcome of [Comparer.CompareLastRecords].
type TailCheck struct {
	StopCause error
	// Inconclusive is true if compaction has removed the records that would show a loss.
	Inconclusive bool
}

// lastRecords is the number of a mirror's records that CompareLastRecords compares. The last record alone is not enough. If
// the source loses only a commit marker, it can abort that transaction, whose records need not be the last ones.
const lastRecords = 16

// CompareLastRecords checks that the source still has the last records that were copied, and no others between them and
// the copy's position. Only committed records are copied, but the source can have their transaction open again if it has
// lost the commit marker. The check is then incomplete until that transaction ends, and the error is temporary.
func (c Comparer) CompareLastRecords(ctx context.Context, partition CopiedPartition, source cluster.Bounds) (TailCheck, error) {
	check, err := c.compareStableRecords(ctx, partition, source)
	if check.StopCause == nil && err == nil && source.LastStable < partition.Stored.SourcePosition {
		err = fmt.Errorf("the source has a transaction open at offset %d, which was copied: %w",
			source.LastStable, cluster.ErrAgain)
	}
	return check, err
}

// compareStableRecords makes the comparison below the source's last stable offset. The search of the source decides the
// outcome if it finds a stop cause or is inconclusive. Otherwise, any copied records that it has not found need a reason.
func (c Comparer) compareStableRecords(ctx context.Context, partition CopiedPartition, source cluster.Bounds) (TailCheck, error) {
	stopCause := CheckSourceEnd(source.End, partition.Stored)
	if stopCause != nil || partition.Stored.RecordCount == 0 {
		return TailCheck{StopCause: stopCause}, nil
	}
	copied, err := c.lastCopied(ctx, partition, source.Start)
	if err != nil {
		return TailCheck{}, err
	}
	verdict, err := c.searchSource(ctx, partition, source, copied)
	allFound := len(verdict.missing) == 0
	if err != nil || verdict.decided() || allFound {
		return verdict.TailCheck, err
	}
	return c.explainMissing(ctx, partition, verdict)
}

// lastCopied returns the records to look for on the source. For a translated copy that is the last one, whose
// hash is in the state. A mirror's are read from the target, down to the source's log start offset at most.
func (c Comparer) lastCopied(ctx context.Context, partition CopiedPartition, sourceStart int64) (last []fingerprint, err error) {
	stored := partition.Stored
	if !partition.IsMirror {
		return []fingerprint{{offset: stored.LastSourceOffset, hash: stored.LastRecordHash}}, nil
	}
	// The log may end with offsets that have no records, so the search goes backwards in growing steps.
	lowest := max(sourceStart, stored.FirstMirroredOffset())
	end := stored.TargetEnd
	const stepGrowth = 16
	step := int64(lastRecords)
	for err == nil && len(last) == 0 && end > lowest {
		start := max(end-step, lowest)
		err = c.scanTarget(ctx, cluster.Read{Ref: partition.Target, Offset: start}, end, func(r *cluster.Record) bool {
			if len(last) == lastRecords {
				last = last[1:]
			}
			last = append(last, fingerprint{r.Offset, state.Fingerprint(r), bytes.Clone(r.Key)})
			return true
		})
		end = start
		step *= stepGrowth
	}
	if errors.Is(err, errDamaged) {
		err = fmt.Errorf("%w; %s", err, RecopyAdvice)
	}
	return last, err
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
