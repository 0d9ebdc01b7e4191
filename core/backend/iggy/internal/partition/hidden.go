package partition

import (
	"sync/atomic"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/fence"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/gaps"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
)

// hiddenOffsets is every reason why a reader does not get an offset. Iggy deletes only whole
// segments and rejects no writer, so the journal records what to leave out.
//
// Invariant: nothing here applies at or after the end of the log, except the latest fence. A
// truncation calls truncate, so the records that reuse offsets are never hidden.
type hiddenOffsets struct {
	*identity

	// These offsets were never part of the log. The scanner leaves them out for every caller.
	gaps   gaps.Set                   // unreadable messages, and parts of batches that were sent again
	fences atomic.Pointer[fence.List] // late writes

	// These records were deleted. Only Kafka clients do not see them.
	trimmed   atomic.Int64                  // the log start offset of DeleteRecords or retention, or 0
	compacted atomic.Pointer[cleaner.State] // what compaction has removed
}

// loadHidden reads the journal. A corrupt value hides nothing.
func loadHidden(who *identity) *hiddenOffsets {
	h := &hiddenOffsets{identity: who}
	report := func(err error, text string) {
		if err != nil {
			h.env.Log.Error(text, h.fields(zap.Error(err))...)
		}
	}
	h.trimmed.Store(h.storedNumber(metastore.KeyStart, "log start offset"))

	ranges, err := h.storedDiscarded()
	report(err, "ignoring the stored list of records that were sent again; consumers may see them twice")
	h.gaps.Discard(0, ranges...)

	var list fence.List
	b, ok := h.env.Meta.Get(h.key(metastore.KeyFences))
	if !ok {
		b, ok = h.env.Meta.Get(metastore.TopicKey(metastore.KeyFences, h.id.Topic))
	}
	if ok {
		list, err = fence.Decode(b)
		report(err, "ignoring the writer fences of a partition; consumers may see late writes of a former gateway")
	}
	h.fences.Store(&list)

	if b, ok := h.env.Meta.Get(h.key(metastore.KeyCompacted)); ok {
		state, err := cleaner.Decode(b)
		report(err, "ignoring the stored compaction state of a partition") // the cleaner starts over
		h.compacted.Store(state)
	}
	return h
}

func (h *hiddenOffsets) fenceList() fence.Filter { return h.env.Term.Filter(*h.fences.Load()) }

// logStart returns the start that Kafka clients see of a log that starts at stored in Iggy.
func (h *hiddenOffsets) logStart(stored int64) int64 {
	return h.compacted.Load().LogStart(h.trimmed.Load(), stored)
}

// reach returns an offset that the log must have reached for these offsets to be hidden.
func (h *hiddenOffsets) reach() int64 {
	return max(h.trimmed.Load(), h.compacted.Load().Covers(), h.fenceList().Latest().Offset)
}

func (h *hiddenOffsets) discardedChange() []journal.Change {
	return []journal.Change{{Key: h.key(metastore.KeyDiscarded), Value: gaps.Encode(h.gaps.Discarded())}}
}

func (h *hiddenOffsets) storedDiscarded() ([]gaps.Range, error) {
	b, _ := h.env.Meta.Get(h.key(metastore.KeyDiscarded))
	return gaps.Decode(b)
}

// truncate limits everything to a log that now ends at end, and returns the changes for the
// journal. The journal may hide more than memory does, if an earlier commit failed.
// logBounds.truncating is held.
func (h *hiddenOffsets) truncate(end int64) (changes []journal.Change) {
	key, trimmed := h.key(metastore.KeyStart), h.trimmed.Load()
	if stored, _ := h.env.Meta.Number(key); max(trimmed, stored) > end {
		h.trimmed.Store(min(trimmed, end))
		changes = append(changes, metastore.SetNumber(key, min(trimmed, end)))
	}
	if stored, _ := h.storedDiscarded(); h.gaps.Truncate(end) || gaps.ReachPast(stored, end) {
		changes = append(changes, h.discardedChange()...)
	}
	if list := h.fenceList().Truncate(end); len(list) > 0 {
		h.fences.Store(&list)
		changes = append(changes, journal.Change{Key: h.key(metastore.KeyFences), Value: list.Encode()})
	}
	// Compacted offsets below the end are shown again too: the records that superseded them may be lost.
	h.compacted.Store(new(cleaner.State))
	return append(changes, journal.Change{Key: h.key(metastore.KeyCompacted)})
}
