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

// This file finds out whether the source has lost records that were already copied, as after an unclean leader
// election. Say that 100 records were copied, and the source falls back to 90. While its log ends below 100,
// CheckSourceEnd shows that. Once producers have filled it up again, offsets 90 to 99 have other records than the copy.
//
// Two checks find that case. Comparer.CheckEpochEnd asks the source where a leader epoch has ended, which only a run
// can do, because it knows in which epoch it has read. Comparer.CompareLastRecords compares the last copied records
// with the source's, and so works for a new run and for commands too.

// CopiedPartition is a partition that is being copied, with its state.
type CopiedPartition struct {
	Source, Target cluster.Ref
	Stored         *state.Partition
	IsMirror       bool
	// CompactedBelow is the offset below which either side may have compacted; see [Partition.CompactedBelow].
	CompactedBelow int64
}

// LogReader is the methods of [cluster.Cluster] that read logs.
type LogReader interface {
	Bounds(context.Context, []cluster.Partition) (map[cluster.Partition]cluster.Bounds, error)
	BoundsOrErrors(context.Context, []cluster.Partition) (map[cluster.Partition]cluster.Bounds, map[cluster.Partition]error, error)
	CheckTopicID(context.Context, cluster.Ref) error
	DescribeTopic(ctx context.Context, name string) (cluster.Description, error)
	EpochEnd(ctx context.Context, ref cluster.Ref, epoch int32) (int64, error)
	Scan(ctx context.Context, from cluster.Read, end int64, isolation cluster.Isolation, visit func(*cluster.Record) bool) error
	ScanCommitted(ctx context.Context, from cluster.Read, end int64, log cluster.Bounds, visit func(*cluster.Record) bool) error
}

// Comparer compares copies with their sources. One goroutine at a time may use its clients.
type Comparer struct{ Source, Target LogReader }

// CheckSourceEnd returns a stop cause if end, the source's log end offset, is below the position of the copy p.
func CheckSourceEnd(end int64, p *state.Partition) error {
	if end >= p.SourcePosition {
		return nil
	}
	return fmt.Errorf("the source has lost records: its log ends at offset %d, but %d were copied; %s", end, p.SourcePosition, SaveAndRecopyAdvice)
}

// errRecordReplaced returns the stop cause for an offset at which the source no longer has what was copied.
func errRecordReplaced(offset int64) error {
	return fmt.Errorf("the source has lost records: offset %d has changed since it was copied; %s", offset, SaveAndRecopyAdvice)
}

// CheckEpochEnd finds a truncation as a Kafka follower does. read is the offset up to which the caller has read the source,
// epoch is the leader epoch in which it did so, and now is the source's present bounds. If the caller has read up to
// 100 in epoch 4, and the source says that epoch 4 has ended at 90, the source has lost the records from 90 on.
func (c Comparer) CheckEpochEnd(ctx context.Context, source cluster.Ref, epoch int32, read int64, now cluster.Bounds) (stopCause, err error) {
	// There is nothing to check without an epoch, within the same one, or if the source has deleted all that was read.
	if epoch < 0 || epoch == now.LeaderEpoch || read <= now.Start {
		return nil, nil
	}
	// An end at the log start offset proves nothing, because a leader also responds so if it has no record of the epoch
	// left.
	end, err := c.Source.EpochEnd(ctx, source, epoch)
	if err != nil || end <= now.Start || end >= read {
		return nil, err
	}
	return errRecordReplaced(end), nil
}

// TailCheck is the outcome of [Comparer.CompareLastRecords].
type TailCheck struct {
	StopCause error
	// Inconclusive is true if compaction has removed the records that would show a lost tail.
	Inconclusive bool
}

// fingerprint identifies a record of the source.
type fingerprint struct {
	offset int64
	hash   state.Hash
	key    []byte // nil unless the record is from a mirror
}

// lastRecords is the number of a mirror's records that CompareLastRecords compares. The last record alone is not enough. If
// the source loses only a commit marker, it can abort that transaction, whose records need not be the last ones.
const lastRecords = 16

// CompareLastRecords checks that the source still has the last records that were copied, and no others between them and the
// copy's position. That reveals a truncation even if the source's log has grown again. source is the source's present
// bounds. If a transaction is open below the copy's position, the check is incomplete, and it returns a temporary error.
func (c Comparer) CompareLastRecords(ctx context.Context, p CopiedPartition, source cluster.Bounds) (TailCheck, error) {
	m, err := c.compareStableRecords(ctx, p, source)
	if m.StopCause == nil && err == nil && source.LastStable < p.Stored.SourcePosition {
		err = fmt.Errorf("the source has a transaction open at offset %d, which was copied: %w", source.LastStable, cluster.ErrAgain)
	}
	return m, err
}

// compareStableRecords makes the comparison of CompareLastRecords, but only below the source's last stable offset. For
// a translated copy it compares one record, whose hash is in the state. For a mirror it reads the last records from the
// target.
func (c Comparer) compareStableRecords(ctx context.Context, p CopiedPartition, source cluster.Bounds) (_ TailCheck, err error) {
	stopCause := CheckSourceEnd(source.End, p.Stored)
	if stopCause != nil || p.Stored.RecordCount == 0 {
		return TailCheck{StopCause: stopCause}, nil
	}
	copied := []fingerprint{{offset: p.Stored.LastSourceOffset, hash: p.Stored.LastRecordHash}} // of the last copied record
	if p.IsMirror {
		copied, err = c.lastOfMirror(ctx, p, source.Start)
		if err != nil {
			return TailCheck{}, err
		}
	}
	// The scan of the source begins at the first record in copied. Only a mirror can have none, and the scan then
	// begins at the higher of the source's log start offset and the mirror's first offset.
	from := max(source.Start, p.Stored.FirstMirroredOffset())
	last := int64(-1)
	if len(copied) > 0 {
		from = copied[0].offset
		last = copied[len(copied)-1].offset
	}
	end := min(p.Stored.SourcePosition, source.LastStable)
	copied = slices.DeleteFunc(copied, func(f fingerprint) bool { return f.offset >= end })
	// The scan gives each record of the source to judge (tailverdict.go). That removes a copied record from
	// verdict.missing if the source has it too, or has a later one that may have replaced it in a compaction. The
	// verdict is decided once it has a stop cause, or is inconclusive.
	verdict := tailVerdict{missing: copied, matched: -1}
	rules := tailRules{lastCopiedOffset: last, isMirror: p.IsMirror, compactedBelow: p.CompactedBelow}
	err = c.Source.Scan(ctx, cluster.Read{Ref: p.Source, Offset: from}, end, cluster.Committed, func(r *cluster.Record) bool {
		verdict = rules.judge(verdict, fingerprint{r.Offset, state.Fingerprint(r), r.Key})
		return !verdict.decided()
	})
	if err != nil || verdict.decided() || len(verdict.missing) == 0 {
		return verdict.TailCheck, err
	}
	return c.explainMissing(ctx, p, verdict.missing, verdict.matched)
}

// explainMissing decides whether retention or compaction explains why the source lacks some of the last copied records.
// matched is the last offset at which both sides agree, or -1. The result is empty if retention has deleted the missing
// records, inconclusive if compaction may have removed them, and otherwise a stop cause.
func (c Comparer) explainMissing(ctx context.Context, p CopiedPartition, missing []fingerprint, matched int64) (TailCheck, error) {
	last := missing[len(missing)-1].offset
	bounds, err := c.Source.Bounds(ctx, []cluster.Partition{p.Source.Partition})
	now, exists := bounds[p.Source.Partition]
	if !exists || last < now.Start { // the request has failed, or retention has deleted the records
		return TailCheck{}, err
	}
	if last < p.CompactedBelow {
		return TailCheck{Inconclusive: true}, nil
	}
	// The source may have turned compaction on since the caller worked out CompactedBelow.
	topic, err := c.Source.DescribeTopic(ctx, p.Source.Topic)
	if err != nil || topic.Effective.Compacts() {
		return TailCheck{Inconclusive: true}, err
	}
	// If both sides agree on a record after the missing ones, the source has not lost its tail. It may instead have had
	// compaction turned on and off again, without a run seeing that. So a missing record is then a loss only if
	// compaction cannot explain it, for example because it has no key.
	if last < matched {
		records := map[int64]copiedRecord{}
		for _, f := range missing {
			records[f.offset] = copiedRecord{keyed: f.key != nil}
		}
		surplus, err := c.lastSurplus(ctx, p.Source, records) // the offset of such a record, or -1
		if err != nil || surplus < 0 {
			return TailCheck{Inconclusive: true}, err
		}
	}
	return TailCheck{StopCause: errRecordReplaced(last)}, nil
}

// lastOfMirror reads up to lastRecords of a mirror's last records from the target, none of them below the offset first.
// The state has no hashes of a mirror's records.
func (c Comparer) lastOfMirror(ctx context.Context, p CopiedPartition, first int64) (last []fingerprint, err error) {
	first = max(first, p.Stored.FirstMirroredOffset()) // nor below the mirror's own first offset
	// The log may end with offsets that have no records, so the search goes backwards in growing steps.
	end := p.Stored.TargetEnd
	step := int64(lastRecords)
	for err == nil && len(last) == 0 && end > first {
		start := max(end-step, first)
		err = c.scanTarget(ctx, cluster.Read{Ref: p.Target, Offset: start}, end, func(r *cluster.Record) bool {
			if len(last) == lastRecords {
				last = last[1:]
			}
			last = append(last, fingerprint{r.Offset, state.Fingerprint(r), bytes.Clone(r.Key)})
			return true
		})
		end = start
		step *= lastRecords
	}
	if errors.Is(err, errDamaged) { // the target has an unreadable batch, so advise copying the topic again
		err = fmt.Errorf("%w; %s", err, RecopyAdvice)
	}
	return last, err
}
