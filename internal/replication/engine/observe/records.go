package observe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file compares a whole mirror with its source, record by record. A run does so in the background, by calling
// Comparer.AdvancePass until the comparison, which is called a pass, is done. Comparer.VisitMissingRecords lets package
// salvage find the source's records that a mirror lacks. A Comparer is a client for each side.
//
// Both work on one window of offsets at a time, to bound their memory. They read the mirror's records into a map of
// hashes, then read the same offsets from the source, and remove each offset that the source has too. What remains in
// the map are the records that only the mirror has.

// A window ends after this many of the target's records or bytes.
const windowRecords, windowBytes = 100_000, 16 << 20

// window is the part of a mirror that is compared at a time.
type window struct {
	to int64 // the offset after the window
	// unmatched has the mirror's records by offset, until the source shows a record there.
	unmatched map[int64]copiedRecord
	// damage is set if the window ends with an unreadable batch, whose records are not in unmatched.
	damage error
}

// copiedRecord is the hash of a mirror's record, and whether the record has a key.
type copiedRecord struct {
	hash  state.Hash
	keyed bool
}

// errDamaged is about a batch on the target that no consumer can read.
var errDamaged = errors.New("the copy is damaged")

// errPolicyChanged discards the comparison of a window, because compaction, which the source has just turned on, may
// have caused the difference.
var errPolicyChanged = errors.New("the source has begun to compact the topic")

// scanTarget reads the copy. It wraps the error of an unreadable batch in errDamaged, so that callers can tell damage
// on the target from damage on the source.
func (c Comparer) scanTarget(ctx context.Context, from cluster.Read, end int64, visit func(*cluster.Record) bool) error {
	err := c.Target.Scan(ctx, from, end, cluster.Uncommitted, visit)
	if errors.As(err, new(*cluster.BatchError)) {
		return fmt.Errorf("%w: %w", errDamaged, err)
	}
	return err
}

// readWindow reads the mirror's next window, which ends at end at the latest.
func (c Comparer) readWindow(ctx context.Context, target cluster.Ref, from, end int64) (window, error) {
	w := window{to: end, unmatched: map[int64]copiedRecord{}}
	size := 0
	err := c.scanTarget(ctx, cluster.Read{Ref: target, Offset: from}, end, func(r *cluster.Record) bool {
		if len(w.unmatched) == windowRecords || size >= windowBytes {
			w.to = r.Offset
			return false
		}
		w.unmatched[r.Offset] = copiedRecord{state.Fingerprint(r), r.Key != nil}
		size += r.Size()
		return true
	})
	if batch, damaged := errors.AsType[*cluster.BatchError](err); damaged {
		w.to = min(batch.Next, end) // the offset after the unreadable batch
		w.damage = err
		return w, nil
	}
	return w, err
}

// match reports whether the mirror has the source's record r unchanged. In any case it removes r's offset from
// unmatched.
func (w window) match(r *cluster.Record) bool {
	copied := w.unmatched[r.Offset]
	delete(w.unmatched, r.Offset)
	return copied.hash == state.Fingerprint(r)
}

// VisitMissingRecords calls visit for each committed record of the source that the mirror cannot serve at the same
// offset, because the mirror's record is missing, different or unreadable. r.Source and r.Target name the partition on
// each side, and source is the bounds of the source's log. It begins at the offset from. It stops at r.TargetEnd, or
// when visit returns false.
func (c Comparer) VisitMissingRecords(ctx context.Context, r CopiedRange, from int64, source cluster.Bounds, visit func(*cluster.Record) bool) error {
	more := true
	for more && from < r.TargetEnd {
		w, err := c.readWindow(ctx, r.Target, from, r.TargetEnd)
		if err != nil {
			return err
		}
		// Unlike Scan, this also gets the committed records behind a transaction that is still open.
		err = c.Source.ScanCommitted(ctx, cluster.Read{Ref: r.Source, Offset: from}, w.to, source, func(r *cluster.Record) bool {
			copied := w.match(r)
			more = copied || visit(r)
			return more
		})
		if err != nil {
			return err
		}
		from = w.to
	}
	return nil
}

// MirrorRange is a partition whose copy has the source's offsets.
type MirrorRange struct {
	CopiedRange
	// Start is the first offset that both sides should have.
	Start int64
	// CompactedBelow is the offset below which either side may have compacted; see [Partition.CompactedBelow].
	CompactedBelow int64
}

// PassStep is the outcome of [Comparer.AdvancePass].
type PassStep struct {
	// Pass is the progress to give to the next call. Its Next is the offset at which that call continues, and never
	// moves beyond a mismatch or an error. Its End is the source's last stable offset from when the pass began.
	Pass state.Pass
	// Done is true if the pass has ended without finding a difference.
	Done bool
	// Mismatch, unless empty, says why the partition must be copied again. See [OnlyTargetLacks].
	Mismatch string
}

// AdvancePass takes the next step of a pass, which is one comparison of a whole mirror with its source.
//
// A pass has two phases. First it compares the offsets that were never compacted, one window in each step, from
// pass.Next up to pass.End. Then one last step reads the whole partition, and compares only the last record of each
// key, because each side compacts at its own time. That step is needed only if some offsets may be compacted, or if a
// window had records that the source lacks (pass.SourceHasGaps).
func (c Comparer) AdvancePass(ctx context.Context, m MirrorRange, pass state.Pass) (step PassStep, err error) {
	from := max(pass.Next, m.Start, m.CompactedBelow)
	switch {
	case from < pass.End:
		step, err = c.compareWindow(ctx, m, pass, from)
	case pass.SourceHasGaps || m.Start < m.CompactedBelow:
		step, err = c.compareLatest(ctx, m, pass)
	default:
		step = PassStep{Pass: pass, Done: true}
	}
	if errors.Is(err, errDamaged) {
		return PassStep{Pass: pass, Mismatch: err.Error()}, nil
	}
	return step, err
}

// compareWindow compares the records of the window that begins at the offset from. Three differences are a mismatch: a
// record that the mirror lacks (lacking), one that differs (changed), and one that only the mirror has, and that
// compaction cannot explain (surplus). Each variable holds the last such offset, or -1.
func (c Comparer) compareWindow(ctx context.Context, m MirrorRange, pass state.Pass, from int64) (PassStep, error) {
	step := PassStep{Pass: pass}
	w, err := c.readWindow(ctx, m.Target, from, pass.End)
	if err != nil || w.damage != nil {
		return step, errors.Join(err, w.damage)
	}
	lacking, changed, err := c.matchSource(ctx, m.Source, from, w)
	if err != nil {
		return step, err
	}
	// Either side may have deleted old records during the reads, so differences below start do not count.
	start, err := c.commonStart(ctx, m.Source.Partition)
	if err != nil {
		return step, err
	}
	maps.DeleteFunc(w.unmatched, func(offset int64, _ copiedRecord) bool { return offset < start })
	surplus, err := c.lastSurplus(ctx, m.Source, w.unmatched)
	if err != nil {
		return step, err
	}
	// Before reporting a surplus, check that the source has not just turned compaction on. Compaction can also remove
	// the records without a key that were written before.
	if surplus >= 0 {
		now, err := c.Source.DescribeTopic(ctx, m.Source.Topic)
		if err != nil || now.Effective.Compacts() {
			return step, cmp.Or(err, errPolicyChanged)
		}
	}
	// What is left in unmatched are records that the source lacks. Compaction may explain them, which compareLatest
	// checks at the end of the pass.
	sourceHasGaps := pass.SourceHasGaps || len(w.unmatched) > 0
	// start is never negative, so these cases also exclude -1.
	switch {
	case surplus >= start:
		step.Mismatch = fmt.Sprintf("the source lacks records that the target has, as at offset %d", surplus)
	case changed >= start:
		step.Mismatch = fmt.Sprintf("the source has other records than those that were copied, as at offset %d", changed)
	case lacking >= start && sourceHasGaps:
		step.Mismatch = fmt.Sprintf("each side lacks records that the other has, as the target does at offset %d", lacking)
	case lacking >= start:
		step.Mismatch = fmt.Sprintf(targetLacks+"records, as at offset %d", lacking)
	default:
		step.Pass.Next = w.to
		step.Pass.SourceHasGaps = sourceHasGaps
	}
	return step, nil
}

// matchSource matches the source's records with a window. It returns the last offset at which the mirror lacks a
// record, and the last at which it has a different one. Each is -1 if there is none.
func (c Comparer) matchSource(ctx context.Context, source cluster.Ref, from int64, w window) (lacking, changed int64, err error) {
	lacking, changed = -1, -1
	err = c.Source.Scan(ctx, cluster.Read{Ref: source, Offset: from}, w.to, cluster.Committed, func(r *cluster.Record) bool {
		_, copied := w.unmatched[r.Offset]
		equal := w.match(r)
		if !copied {
			lacking = r.Offset
		} else if !equal {
			changed = r.Offset
		}
		return true
	})
	return lacking, changed, err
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

// lastSurplus examines records that the mirror has, but that a read_committed consumer of the source does not get. It
// returns the highest offset of one that compaction cannot explain, or -1. Compaction cannot explain a record without a
// key, or one that the source still has in an aborted transaction. The source may have compacted any other, under a
// cleanup.policy that was set and removed again without a run seeing it.
func (c Comparer) lastSurplus(ctx context.Context, source cluster.Ref, records map[int64]copiedRecord) (int64, error) {
	last := int64(-1)
	if len(records) == 0 {
		return last, nil
	}
	offsets := slices.Sorted(maps.Keys(records))
	for _, offset := range offsets {
		if !records[offset].keyed {
			last = offset
		}
	}
	err := c.Source.Scan(ctx, cluster.Read{Ref: source, Offset: offsets[0]}, slices.Max(offsets)+1, cluster.Uncommitted, func(r *cluster.Record) bool {
		if _, copied := records[r.Offset]; copied {
			last = max(last, r.Offset)
		}
		return true
	})
	return last, err
}

// compareLatest is the last step of a pass over a compacted partition. It compares the last record of each key. The
// text of a mismatch says which side lacks the later records.
func (c Comparer) compareLatest(ctx context.Context, m MirrorRange, pass state.Pass) (PassStep, error) {
	d, err := c.CompareKeys(ctx, m.CopiedRange)
	if err != nil {
		return PassStep{Pass: pass}, err
	}
	//   - Keys that only the target has do not count if all their records lie below the source's log start offset,
	//     because the source's retention then explains them.
	keys := d.MissingOrChangedCount + d.leftoverCountFrom(d.SourceStart)
	// Where the source does not have the later record, it lacks the target's last one.
	onlyOnTarget := keys - d.LaterOnSourceCount
	switch {
	case keys == 0:
		return PassStep{Pass: pass, Done: true}, nil
	case onlyOnTarget <= 0:
		return PassStep{Pass: pass, Mismatch: fmt.Sprintf(targetLacks+"last record of %d keys", keys)}, nil
	case d.LaterOnSourceCount == 0:
		return PassStep{Pass: pass, Mismatch: fmt.Sprintf("the source lacks the target's last record of %d keys", keys)}, nil
	}
	return PassStep{Pass: pass, Mismatch: fmt.Sprintf("the source lacks the target's last record of %d keys, and the target the source's of %d", onlyOnTarget, d.LaterOnSourceCount)}, nil
}

// targetLacks begins a mismatch in which the source lacks nothing.
const targetLacks = "the target lacks the source's "

// OnlyTargetLacks reports whether a PassStep.Mismatch says that the source lacks nothing, so that the copy can be
// deleted without saving it. It has to parse the text, because the state stores nothing else. For the texts of earlier
// releases it returns false.
func OnlyTargetLacks(mismatch string) bool {
	return strings.HasPrefix(mismatch, targetLacks) || strings.HasPrefix(mismatch, errDamaged.Error())
}
