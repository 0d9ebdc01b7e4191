package observe

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file matches the records of a mirror with those of its source. To bound the memory, it works on one window of
// offsets at a time. It reads the mirror's records into a map of hashes, then reads the same offsets from the source, and
// removes each offset that the source has too. What remains in the map are the records that only the mirror has.

// A window ends after this many of the target's records or bytes.
const windowRecords, windowBytes = 100_000, 16 << 20

// window is the part of a mirror that is compared at a time.
type window struct {
	start, end int64 // its first offset, and the offset after it
	// unmatched has the mirror's records by offset, until the source shows a record there.
	unmatched map[int64]copiedRecord
	// damage is set if the window ends with an unreadable batch, whose records are not in unmatched.
	damage error
}

// copiedRecord is the hash of a mirror's record, and whether the record has a key.
type copiedRecord struct {
	hash   state.Hash
	hasKey bool
}

// VisitMissingRecords calls visit for each committed record of the source that the mirror cannot serve at the same
// offset, because the mirror's record is missing, different or unreadable. It begins at the offset from, and stops at
// the mirror's end, or when visit returns false.
func (c Comparer) VisitMissingRecords(
	ctx context.Context, copied CopiedRange, from int64, sourceBounds cluster.Bounds, visit func(*cluster.Record) bool,
) error {
	more := true
	for more && from < copied.TargetEnd {
		window, err := c.readWindow(ctx, copied.Target, from, copied.TargetEnd)
		if err != nil {
			return err
		}
		// ScanCommitted also gets the committed records behind a transaction that is still open.
		source := cluster.Read{Ref: copied.Source, Offset: from}
		err = c.Source.ScanCommitted(ctx, source, window.end, sourceBounds, func(r *cluster.Record) bool {
			intact := window.match(r)
			more = intact || visit(r)
			return more
		})
		if err != nil {
			return err
		}
		from = window.end
	}
	return nil
}

// readWindow reads the mirror's next window, which ends at limit at the latest.
func (c Comparer) readWindow(ctx context.Context, target cluster.Ref, from, limit int64) (window, error) {
	w := window{start: from, end: limit, unmatched: map[int64]copiedRecord{}}
	byteCount := 0
	err := c.scanTarget(ctx, cluster.Read{Ref: target, Offset: from}, limit, func(r *cluster.Record) bool {
		if len(w.unmatched) == windowRecords || byteCount >= windowBytes {
			w.end = r.Offset
			return false
		}
		w.unmatched[r.Offset] = copiedRecord{state.Fingerprint(r), r.Key != nil}
		byteCount += r.Size()
		return true
	})
	if batch, damaged := errors.AsType[*cluster.BatchError](err); damaged {
		w.end = min(batch.Next, limit) // the offset after the unreadable batch
		w.damage = err
		return w, nil
	}
	return w, err
}

// match reports whether the mirror has the source's record r unchanged. In any case it removes r's offset from unmatched.
func (w window) match(r *cluster.Record) bool {
	copied := w.unmatched[r.Offset]
	delete(w.unmatched, r.Offset)
	return copied.hash == state.Fingerprint(r)
}

// matchSource matches the source's records with the window. It returns the last offset at which the mirror lacks a
// record, and the last at which it has a different one. Each is noOffset if there is none.
func (w window) matchSource(ctx context.Context, source LogReader, ref cluster.Ref) (lastLacking, lastChanged int64, err error) {
	lastLacking, lastChanged = noOffset, noOffset
	err = source.Scan(ctx, cluster.Read{Ref: ref, Offset: w.start}, w.end, cluster.Committed, func(r *cluster.Record) bool {
		_, onMirror := w.unmatched[r.Offset]
		equal := w.match(r)
		if !onMirror {
			lastLacking = r.Offset
		} else if !equal {
			lastChanged = r.Offset
		}
		return true
	})
	return lastLacking, lastChanged, err
}

// lastUnexplained examines copied records that a read_committed consumer of the source does not get. It
// returns the highest offset of one that compaction cannot explain, or noOffset.
//
// Any topic may have been compacted, because cleanup.policy can change and change back without a run seeing it. But
// compaction cannot explain a record without a key, which no later record replaces. Nor can it explain a record that a
// read_uncommitted consumer still gets: the source has that record, in an aborted transaction.
func (c Comparer) lastUnexplained(ctx context.Context, source cluster.Ref, records map[int64]copiedRecord) (int64, error) {
	last := int64(noOffset)
	if len(records) == 0 {
		return last, nil
	}
	offsets := slices.Sorted(maps.Keys(records))
	for _, offset := range offsets {
		if !records[offset].hasKey {
			last = offset
		}
	}
	from, end := cluster.Read{Ref: source, Offset: offsets[0]}, slices.Max(offsets)+1
	err := c.Source.Scan(ctx, from, end, cluster.Uncommitted, func(r *cluster.Record) bool {
		if _, aborted := records[r.Offset]; aborted {
			last = max(last, r.Offset)
		}
		return true
	})
	return last, err
}
