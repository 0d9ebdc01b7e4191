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

type copiedRecord struct {
	hash  state.Hash
	keyed bool
}

// errDamaged is about a batch on the target that no consumer can read.
var errDamaged = errors.New("the copy is damaged")

var errPolicyChanged = errors.New("the source has begun to compact the topic")

// scanTarget reads the copy. An unreadable batch returns errDamaged, so that callers can tell it from one of the source.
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
		w.to = min(batch.Next, end)
		w.damage = err
		return w, nil
	}
	return w, err
}

// match reports whether the mirror has a record of the source, and removes its offset from unmatched.
func (w window) match(r *cluster.Record) bool {
	copied := w.unmatched[r.Offset]
	delete(w.unmatched, r.Offset)
	return copied.hash == state.Fingerprint(r)
}

// Lacking visits the committed records of a source, from an offset on, that its mirror cannot serve at the same
// offset, until visit returns false. The source's log has the given bounds.
func (c Comparer) Lacking(ctx context.Context, r KeyRange, from int64, source cluster.Bounds, visit func(*cluster.Record) bool) error {
	more := true
	for more && from < r.End {
		w, err := c.readWindow(ctx, r.Target, from, r.End)
		if err != nil {
			return err
		}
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

// Mirror is a partition whose copy has the source's offsets.
type Mirror struct {
	KeyRange
	// Start is the first offset that both sides should have.
	Start int64
	// CompactedBelow is that of the Partition.
	CompactedBelow int64
}

// Step is the outcome of [Comparer.Advance].
type Step struct {
	// Pass is where to continue. It never moves beyond a mismatch or an error.
	Pass state.Pass
	// Done says that the pass has ended, and has found the copy whole.
	Done bool
	// Mismatch, unless empty, says why the partition must be copied again. See [OnlyTargetLacks].
	Mismatch string
}

// Advance takes the next step of a pass, which is one comparison of a whole mirror with its source.
//
// It compares the offsets that were never compacted one window at a time. Each side compacts at its own time,
// so for the other offsets only the last record of each key must agree. That is the last step, which reads the
// whole partition.
func (c Comparer) Advance(ctx context.Context, m Mirror, pass state.Pass) (step Step, err error) {
	from := max(pass.Next, m.Start, m.CompactedBelow)
	switch {
	case from < pass.End:
		step, err = c.compareWindow(ctx, m, pass, from)
	case pass.Gaps || m.Start < m.CompactedBelow:
		step, err = c.compareLatest(ctx, m, pass)
	default:
		step = Step{Pass: pass, Done: true}
	}
	if errors.Is(err, errDamaged) {
		return Step{Pass: pass, Mismatch: err.Error()}, nil
	}
	return step, err
}

// compareWindow compares the records of one window by their offsets.
func (c Comparer) compareWindow(ctx context.Context, m Mirror, pass state.Pass, from int64) (Step, error) {
	step := Step{Pass: pass}
	w, err := c.readWindow(ctx, m.Target, from, pass.End)
	if err != nil || w.damage != nil {
		return step, errors.Join(err, w.damage)
	}
	lacking, changed, err := c.matchSource(ctx, m.Source, from, w)
	if err != nil {
		return step, err
	}
	start, err := c.commonStart(ctx, m.Source.Partition) // what a side has deleted meanwhile does not count
	if err != nil {
		return step, err
	}
	maps.DeleteFunc(w.unmatched, func(offset int64, _ copiedRecord) bool { return offset < start })
	surplus, err := c.lastSurplus(ctx, m.Source, w.unmatched)
	if err != nil {
		return step, err
	}
	if surplus >= 0 { // a policy that has just become compact also removes records without a key
		now, err := c.Source.DescribeTopic(ctx, m.Source.Topic)
		if err != nil || now.Configs.Compacts() {
			return step, cmp.Or(err, errPolicyChanged)
		}
	}
	sourceHasGaps := pass.Gaps || len(w.unmatched) > 0 // compaction may explain them, which the last step checks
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
		step.Pass.Gaps = sourceHasGaps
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
	for _, side := range []Side{c.Source, c.Target} {
		bounds, err := side.Bounds(ctx, []cluster.Partition{name})
		if err != nil {
			return 0, err
		}
		start = max(start, bounds[name].Start)
	}
	return start, nil
}

// lastSurplus takes records that only the mirror shows, and looks for one that compaction cannot explain: it has no
// key, or the source has aborted it. It returns the highest such offset, or -1. The source may have compacted the
// others under a cleanup.policy that no run has seen.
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

// compareLatest compares the last record of each key.
func (c Comparer) compareLatest(ctx context.Context, m Mirror, pass state.Pass) (Step, error) {
	d, err := c.Keys(ctx, m.KeyRange)
	if err != nil {
		return Step{Pass: pass}, err
	}
	keys := d.Changed + d.keptFrom(d.SourceStart)
	onlyOnTarget := keys - d.Behind
	switch {
	case keys == 0:
		return Step{Pass: pass, Done: true}, nil
	case onlyOnTarget <= 0:
		return Step{Pass: pass, Mismatch: fmt.Sprintf(targetLacks+"last record of %d keys", keys)}, nil
	case d.Behind == 0:
		return Step{Pass: pass, Mismatch: fmt.Sprintf("the source lacks the target's last record of %d keys", keys)}, nil
	}
	return Step{Pass: pass, Mismatch: fmt.Sprintf("the source lacks the target's last record of %d keys, and the target the source's of %d", onlyOnTarget, d.Behind)}, nil
}

// targetLacks begins a mismatch in which the source lacks nothing.
const targetLacks = "the target lacks the source's "

// OnlyTargetLacks reports whether a Mismatch shows no record that only the target has. It has to parse the text,
// because the state stores nothing else. For the texts of earlier releases it returns false.
func OnlyTargetLacks(mismatch string) bool {
	return strings.HasPrefix(mismatch, targetLacks) || strings.HasPrefix(mismatch, errDamaged.Error())
}
