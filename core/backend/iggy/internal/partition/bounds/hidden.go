package bounds

import (
	"sync/atomic"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/fence"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/gaps"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
)

// Hidden is every reason why a reader does not get an offset. Iggy deletes only whole
// segments and rejects no writer, so the journal records what to leave out.
//
// Invariant: nothing here applies at or after the end of the log, except the latest fence. A
// truncation calls Truncate, so the records that reuse offsets are never hidden.
type Hidden struct {
	*part.Identity
	term *fence.Term

	// These offsets were never part of the log. The scanner leaves them out for every caller.
	Gaps   gaps.Set                   // unreadable messages, and parts of batches that were sent again
	Fences atomic.Pointer[fence.List] // late writes

	// These records were deleted. Only Kafka clients do not see them.
	Trimmed   atomic.Int64                  // the log start offset of DeleteRecords or retention, or 0
	Compacted atomic.Pointer[cleaner.State] // what compaction has removed
}

// loadHidden reads the journal. A corrupt value hides nothing.
func loadHidden(who *part.Identity, term *fence.Term) *Hidden {
	h := &Hidden{Identity: who, term: term}
	report := func(err error, text string) {
		if err != nil {
			h.Log.Error(text, zap.Error(err))
		}
	}
	h.Trimmed.Store(h.StoredNumber(metastore.KeyStart, "log start offset"))

	ranges, err := h.storedDiscarded()
	report(err, "ignoring the stored list of records that were sent again; consumers may see them twice")
	h.Gaps.Discard(0, ranges...)

	var list fence.List
	b, ok := h.Meta.Get(h.Key(metastore.KeyFences))
	if !ok {
		b, ok = h.Meta.Get(metastore.TopicKey(metastore.KeyFences, h.ID.Topic))
	}
	if ok {
		list, err = fence.Decode(b)
		report(err, "ignoring the writer fences of a partition; consumers may see late writes of a former gateway")
	}
	h.Fences.Store(&list)

	if b, ok := h.Meta.Get(h.Key(metastore.KeyCompacted)); ok {
		state, err := cleaner.Decode(b)
		report(err, "ignoring the stored compaction state of a partition") // the cleaner starts over
		h.Compacted.Store(state)
	}
	return h
}

func (h *Hidden) FenceList() fence.Filter { return h.term.Filter(*h.Fences.Load()) }

// logStart returns the start that Kafka clients see of a log that starts at stored in Iggy.
func (h *Hidden) logStart(stored int64) int64 {
	return h.Compacted.Load().LogStart(h.Trimmed.Load(), stored)
}

// reach returns an offset that the log must have reached for these offsets to be hidden.
func (h *Hidden) reach() int64 {
	return max(h.Trimmed.Load(), h.Compacted.Load().Covers(), h.FenceList().Latest().Offset)
}

func (h *Hidden) DiscardedChange() []journal.Change {
	return []journal.Change{{Key: h.Key(metastore.KeyDiscarded), Value: gaps.Encode(h.Gaps.Discarded())}}
}

func (h *Hidden) storedDiscarded() ([]gaps.Range, error) {
	b, _ := h.Meta.Get(h.Key(metastore.KeyDiscarded))
	return gaps.Decode(b)
}

// Truncate limits everything to a log that has lost its records from end on, and returns the changes
// for the journal. Fences are limited to length, which includes the messages written since.
// The journal may hide more than memory does, if an earlier commit failed. Tracker.Truncating is held.
func (h *Hidden) Truncate(end, length int64) (changes []journal.Change) {
	key, trimmed := h.Key(metastore.KeyStart), h.Trimmed.Load()
	if stored, _ := h.Meta.Number(key); max(trimmed, stored) > end {
		h.Trimmed.Store(min(trimmed, end))
		changes = append(changes, metastore.SetNumber(key, min(trimmed, end)))
	}
	if stored, _ := h.storedDiscarded(); h.Gaps.Truncate(end) || gaps.ReachPast(stored, end) {
		changes = append(changes, h.DiscardedChange()...)
	}
	if list := h.FenceList().Truncate(length); len(list) > 0 {
		h.Fences.Store(&list)
		changes = append(changes, journal.Change{Key: h.Key(metastore.KeyFences), Value: list.Encode()})
	}
	// Compacted offsets below the end are shown again too: the records that superseded them may be lost.
	h.Compacted.Store(new(cleaner.State))
	return append(changes, journal.Change{Key: h.Key(metastore.KeyCompacted)})
}
