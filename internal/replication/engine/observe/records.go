package observe

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file compares a whole mirror with its source. One such comparison is called a pass. A run makes it in the
// background, in small steps, by calling Comparer.AdvancePass until the pass is done or has found a mismatch.
//
// A pass first compares the offsets that were never compacted, record by record. Each step takes one window, which is as
// many of the mirror's records as are kept in memory at once. If either side may have compacted records, a last step
// compares only the last record of each key, because each side compacts at its own time.

// MirrorRange is a partition whose copy has the source's offsets.
type MirrorRange struct {
	CopiedRange
	// Start is the first offset that both sides should have.
	Start int64
	// CompactedBelow is the offset below which either side may have compacted.
	CompactedBelow int64
}

// PassStep is the outcome of [Comparer.AdvancePass].
type PassStep struct {
	// Pass is the progress to give to the next call. Its Next is the offset at which that call continues, and never moves
	// beyond a mismatch or an error. Its End is the source's last stable offset from when the pass began. Its SourceHasGaps
	// says that the source lacks some of the mirror's records, which only compaction may explain.
	Pass state.Pass
	// Done is true if the pass has ended without finding a difference.
	Done bool
	// Mismatch, unless empty, says why the partition must be copied again.
	Mismatch string
}

// AdvancePass takes the next step of a pass.
func (c Comparer) AdvancePass(ctx context.Context, partition MirrorRange, pass state.Pass) (step PassStep, err error) {
	from := max(pass.Next, partition.Start, partition.CompactedBelow)
	mayBeCompacted := pass.SourceHasGaps || partition.Start < partition.CompactedBelow
	switch {
	case from < pass.End:
		step, err = c.compareWindow(ctx, partition, pass, from)
	case mayBeCompacted:
		step, err = c.compareLatest(ctx, partition, pass)
	default:
		step = PassStep{Pass: pass, Done: true}
	}
	if errors.Is(err, errDamaged) { // the mirror has an unreadable batch
		return PassStep{Pass: pass, Mismatch: err.Error()}, nil
	}
	return step, err
}

// targetLacks begins the text of a mismatch in which the source lacks nothing.
const targetLacks = "the target lacks the source's "

// compareWindow compares the records of the window that begins at the offset from. Three kinds of record are a mismatch:
// one that the mirror lacks, one that has changed, and an extra one on the mirror that compaction cannot explain.
func (c Comparer) compareWindow(ctx context.Context, partition MirrorRange, pass state.Pass, from int64) (PassStep, error) {
	step := PassStep{Pass: pass}
	window, err := c.readWindow(ctx, partition.Target, from, pass.End)
	if err != nil || window.damage != nil {
		return step, errors.Join(err, window.damage)
	}
	lastMissingOnMirror, lastChanged, err := window.matchSource(ctx, c.Source, partition.Source)
	if err != nil {
		return step, err
	}
	// Either side may have deleted old records during the reads, so only the differences from start on count.
	start, err := c.commonStart(ctx, partition.Source.Partition)
	if err != nil {
		return step, err
	}
	counts := func(offset int64) bool { return offset != noOffset && offset >= start }
	onlyOnMirror := window.unmatched // the window's records at whose offsets matchSource saw no source record
	maps.DeleteFunc(onlyOnMirror, func(offset int64, _ copiedRecord) bool { return !counts(offset) })
	// The source may have compacted such a record away, even if compaction is off by now. That is assumed unless the
	// record has no key, or the source has it in an aborted transaction.
	lastExtra, err := c.lastUnexplained(ctx, partition.Source, onlyOnMirror)
	if err != nil {
		return step, err
	}
	if lastExtra != noOffset {
		if err := c.checkStillUncompacted(ctx, partition.Source.Topic); err != nil {
			return step, err
		}
	}
	sourceHasGaps := pass.SourceHasGaps || len(onlyOnMirror) > 0
	switch {
	case counts(lastExtra):
		step.Mismatch = fmt.Sprintf("the source lacks records that the target has, as at offset %d", lastExtra)
	case counts(lastChanged):
		step.Mismatch = fmt.Sprintf("the source has other records than those that were copied, as at offset %d", lastChanged)
	case counts(lastMissingOnMirror) && sourceHasGaps:
		step.Mismatch = fmt.Sprintf("each side lacks records that the other has, as the target does at offset %d",
			lastMissingOnMirror)
	case counts(lastMissingOnMirror):
		step.Mismatch = fmt.Sprintf(targetLacks+"records, as at offset %d", lastMissingOnMirror)
	default:
		step.Pass.Next = window.end
		step.Pass.SourceHasGaps = sourceHasGaps
	}
	return step, nil
}

// commonStart returns the higher of the two log start offsets.
func (c Comparer) commonStart(ctx context.Context, name cluster.Partition) (start int64, _ error) {
	for _, side := range []LogReader{c.Source, c.Target} {
		bounds, err := side.Bounds(ctx, []cluster.Partition{name})
		if err != nil {
			return 0, err
		}
		start = max(start, bounds[name].Start)
	}
	return start, nil
}

var errPolicyChanged = errors.New("the source has begun to compact the topic")

// checkStillUncompacted returns an error if the source has just turned compaction on. Compaction may then be why even a
// record without a key is gone from the source, so an extra record on the mirror is no proof of a mismatch.
func (c Comparer) checkStillUncompacted(ctx context.Context, topic string) error {
	configs, err := c.Source.DescribeTopic(ctx, topic)
	if err == nil && configs.Effective.Compacts() {
		return errPolicyChanged
	}
	return err
}

// compareLatest compares the last record of each key. The text of a mismatch says which side lacks the later records.
func (c Comparer) compareLatest(ctx context.Context, partition MirrorRange, pass state.Pass) (PassStep, error) {
	step := PassStep{Pass: pass}
	keys, err := c.CompareKeys(ctx, partition.CopiedRange)
	if err != nil {
		return step, err
	}
	// Ignore the keys that only the target has if all their records lie below the source's log start offset, because the
	// source's retention has then deleted them.
	onlyOnTargetCount := keys.leftoverCountFrom(keys.SourceStart)
	differentCount := keys.MissingOrChangedCount + onlyOnTargetCount
	laterOnTargetCount := differentCount - keys.LaterOnSourceCount
	switch {
	case differentCount == 0:
		step.Done = true
	case laterOnTargetCount <= 0:
		step.Mismatch = fmt.Sprintf(targetLacks+"last record of %d keys", differentCount)
	case keys.LaterOnSourceCount == 0:
		step.Mismatch = fmt.Sprintf("the source lacks the target's last record of %d keys", differentCount)
	default:
		step.Mismatch = fmt.Sprintf("the source lacks the target's last record of %d keys, and the target the source's of %d",
			laterOnTargetCount, keys.LaterOnSourceCount)
	}
	return step, nil
}

// OnlyTargetLacks reports whether a PassStep.Mismatch says that the source lacks nothing, so that the copy can be
// deleted without saving it. It has to parse the text, because the state stores nothing else. For the texts of earlier
// releases it returns false.
func OnlyTargetLacks(mismatch string) bool {
	return strings.HasPrefix(mismatch, targetLacks) || strings.HasPrefix(mismatch, errDamaged.Error())
}
