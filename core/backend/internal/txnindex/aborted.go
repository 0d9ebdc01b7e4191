package txnindex

import (
	"cmp"
	"math"
	"slices"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record"
)

// Trim forgets the aborted transactions that lie entirely below the log start offset.
func (x *Index) Trim(start int64) {
	for len(x.aborted) > 0 && x.aborted[0].MarkerOffset < start {
		x.markChanged(x.aborted[0].FirstOffset, nil)
		x.aborted = x.aborted[1:]
	}
	if len(x.aborted) == 0 {
		x.aborted = nil // frees the array
	}
}

// Compacted forgets the aborted transactions of which a compaction pass found no batch.
func (x *Index) Compacted(m *Markers) {
	if len(m.obsolete) > 0 {
		x.forget(func(a backend.AbortedTransaction) bool {
			id, found := m.obsolete[a.MarkerOffset]
			return found && id == a.ProducerID
		})
	}
}

// Hide forgets the aborted transactions whose marker is hidden. It is for a backend that
// hides a marker only together with its aborted records. It calls hidden with ascending offsets.
func (x *Index) Hide(hidden func(markerOffset int64) bool) {
	x.forget(func(a backend.AbortedTransaction) bool { return hidden(a.MarkerOffset) })
}

func (x *Index) forget(drop func(backend.AbortedTransaction) bool) {
	var kept []backend.AbortedTransaction
	for _, a := range x.aborted {
		if drop(a) {
			x.markChanged(a.FirstOffset, nil)
		} else {
			kept = append(kept, a)
		}
	}
	x.aborted = kept
}

func (x *Index) markChanged(first int64, a *backend.AbortedTransaction) {
	if x.changed == nil {
		x.changed = map[int64]*backend.AbortedTransaction{}
	}
	x.changed[first] = a
}

// setAborted replaces the aborted transactions with all, which it keeps and sorts. It computes their LastStable fields.
func (x *Index) setAborted(all []backend.AbortedTransaction) {
	slices.SortFunc(all, func(a, b backend.AbortedTransaction) int {
		return cmp.Or(cmp.Compare(a.MarkerOffset, b.MarkerOffset), cmp.Compare(a.FirstOffset, b.FirstOffset))
	})
	lowest := x.FirstUnstable(math.MaxInt64)
	for i := len(all) - 1; i >= 0; i-- {
		all[i].LastStable = min(lowest, all[i].MarkerOffset+1)
		lowest = min(lowest, all[i].FirstOffset)
	}
	x.aborted = all
}

// Rebuild finds the open transactions again, after the log has been truncated to end. A transaction that had ended
// keeps its outcome, even if its marker is lost. After an error, the index must not be used.
//
// covered is the offset up to which the index has every aborted transaction of the log. So a transactional batch before
// covered is known to be committed, unless the index has its transaction as aborted or open.
//
// scan must call apply for the batches of the log, in order. It may start at the log start offset. It may also start
// at an earlier result of FirstUnstable, provided that the log did not reach beyond end at that time.
func (x *Index) Rebuild(end, covered, now int64, scan func(apply func(*record.Batch)) error) error {
	x.forget(func(a backend.AbortedTransaction) bool { return a.FirstOffset >= end })
	known, before := x.aborted, x.producers
	for i := range known {
		if a := &known[i]; a.MarkerOffset >= end {
			a.MarkerOffset = end - 1 // the marker is lost, and the offsets from end on will belong to new records
			x.markChanged(a.FirstOffset, new(*a))
		}
	}
	x.producers, x.open, x.aborted, x.instance = nil, nil, nil, 0
	find := backend.Stable{Aborted: known}.AbortFinder()
	err := scan(func(b *record.Batch) {
		former := before[b.ProducerID] // the producer's state before the truncation
		wasOpen := former.isOpen() && b.BaseOffset >= former.first
		_, aborted := find(b.ProducerID, b.BaseOffset)
		committed := !wasOpen && b.BaseOffset < covered
		// Skip the records of transactions whose outcome is known, so that those do not become open again.
		if b.Control() || !aborted && !committed {
			x.Apply(b, now)
		}
		// A transaction that was in doubt, and is open again, stays in doubt.
		if rebuilt := x.producers[b.ProducerID]; wasOpen && rebuilt.isOpen() && rebuilt.first == former.first {
			rebuilt.doubtBefore = max(rebuilt.doubtBefore, former.doubtBefore)
		}
	})
	x.setAborted(slices.Concat(known, x.aborted))
	return err
}

// Markers tells compaction which markers are still needed. The zero value is ready for
// one pass, which must start at the log start.
//
// As in Kafka, a marker is needed while the log has any batch of its transaction, even
// an empty one. After that, it is kept for delete.retention.ms like a tombstone, for
// consumers that have read those batches.
type Markers struct {
	unmarked map[int64]bool  // producers with batches since their last marker
	obsolete map[int64]int64 // producer ids of obsolete abort markers, by offset
}

// Observe takes every batch that the pass reads, in order, whether or not the pass keeps
// it. It reports whether the batch is a marker whose transaction has no batch left.
func (m *Markers) Observe(b *record.Batch) (obsolete bool) {
	if !b.Transactional() {
		return false
	}
	if m.unmarked == nil {
		m.unmarked, m.obsolete = map[int64]bool{}, map[int64]int64{}
	}
	marker, isMarker := b.Marker()
	switch {
	case !isMarker:
		m.unmarked[b.ProducerID] = true
		return false
	case m.unmarked[b.ProducerID]:
		delete(m.unmarked, b.ProducerID)
		return false
	case !marker.Commit:
		m.obsolete[b.BaseOffset] = b.ProducerID
	}
	return true
}
