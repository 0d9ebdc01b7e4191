package bounds

import (
	"sync/atomic"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/fence"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/gaps"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/rewrite"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// Hidden is every reason why a reader does not get an offset. Iggy deletes only whole
// segments and rejects no writer, so the journal records what to leave out.
//
// Invariant: nothing here applies at or after the end of the log, except the latest fence. A
// truncation calls Truncate, so the records that reuse offsets are never hidden.
type Hidden struct {
	who  *part.Identity
	term *fence.Term

	// These positions were never part of the log. The scanner leaves them out for every caller.
	Gaps   gaps.Set                   // unreadable messages, and parts of batches that were sent again
	Fences atomic.Pointer[fence.List] // late writes

	// Holes has the messages that the server fails to read. Accepting one adds it to Gaps.
	Holes Holes

	// These records were deleted. Only Kafka clients do not see them.
	TrimmedStart atomic.Int64                  // the log start offset of DeleteRecords or retention, or 0
	Compaction   atomic.Pointer[cleaner.State] // what compaction has removed, and the base
}

// loadHidden reads the journal. A corrupt value hides nothing.
func loadHidden(who *part.Identity, term *fence.Term) *Hidden {
	h := &Hidden{who: who, term: term}
	report := func(err error, text string) {
		if err != nil {
			h.who.Log.Error(text, zap.Error(err))
		}
	}
	h.TrimmedStart.Store(h.who.StoredNumber(metastore.KeyStart, "log start offset"))

	ranges, err := h.storedDiscarded()
	report(err, "ignoring the stored list of records that were sent again; consumers may see them twice")
	h.Gaps.Discard(0, ranges...)

	h.Holes.list, err = metastore.LoadHoles(who.Journal, who.ID)
	report(err, "ignoring the stored list of messages that Iggy cannot read")

	var list fence.List
	b, ok := h.who.Journal.Get(h.who.Key(metastore.KeyFences))
	if !ok {
		b, ok = h.who.Journal.Get(metastore.TopicKey(metastore.KeyFences, h.who.ID.Topic))
	}
	if ok {
		list, err = fence.Decode(b)
		report(err, "ignoring the writer fences of a partition; consumers may see late writes of a former gateway")
	}
	h.Fences.Store(&list)

	var state *cleaner.State
	base, err := metastore.LoadBase(who.Journal, who.ID)
	if b, ok := h.who.Journal.Get(h.who.Key(metastore.KeyCompacted)); ok && err == nil {
		state, err = cleaner.Decode(b)
	}
	report(err, "ignoring the stored compaction state of a partition") // the cleaner starts over
	h.Compaction.Store(state.WithBase(base))
	return h
}

// Base returns the base of the current compaction state, or the zero value.
func (h *Hidden) Base() rewrite.Base { return h.Compaction.Load().Base() }

func (h *Hidden) FenceList() fence.Filter { return h.term.Filter(*h.Fences.Load()) }

// logStart returns the start that Kafka clients see of a log that starts at stored in Iggy.
func (h *Hidden) logStart(stored int64) int64 {
	return h.Compaction.Load().LogStart(h.TrimmedStart.Load(), stored)
}

// reachedOffset returns an offset that the log must have reached for these records to be deleted.
func (h *Hidden) reachedOffset() int64 {
	return max(h.TrimmedStart.Load(), h.Compaction.Load().ReachedOffset())
}

func (h *Hidden) DiscardedChange() []journal.Change {
	return []journal.Change{{Key: h.who.Key(metastore.KeyDiscarded), Value: gaps.Encode(h.Gaps.Discarded())}}
}

// DiscardedChangeWith returns the change that stores one more discarded range.
func (h *Hidden) DiscardedChangeWith(r gaps.Range) journal.Change {
	var all gaps.Set
	all.Discard(0, append(h.Gaps.Discarded(), r)...)
	return journal.Change{Key: h.who.Key(metastore.KeyDiscarded), Value: gaps.Encode(all.Discarded())}
}

// UnsavedHoles returns the change that stores the holes, unless the journal has them.
func (h *Hidden) UnsavedHoles() []journal.Change {
	return h.who.Unsaved(metastore.SetHoles(h.who.ID, h.Holes.All()))
}

func (h *Hidden) storedDiscarded() ([]gaps.Range, error) {
	b, _ := h.who.Journal.Get(h.who.Key(metastore.KeyDiscarded))
	return gaps.Decode(b)
}

// Truncate limits everything to a log that has lost its records from a mark on, and returns the changes
// for the journal. Fences are limited to length, which includes the messages written since.
// The journal may hide more than memory does, if an earlier commit failed. Only recovery.LossHandler.Accept leads here.
func (h *Hidden) Truncate(at message.Mark, length message.Position) (changes []journal.Change) {
	key := h.who.Key(metastore.KeyStart)
	trimmed, end := h.TrimmedStart.Load(), at.Offset
	if stored, _ := h.who.Journal.Number(key); max(trimmed, stored) > end {
		h.TrimmedStart.Store(min(trimmed, end))
		changes = append(changes, metastore.SetNumber(key, min(trimmed, end)))
	}
	if stored, _ := h.storedDiscarded(); h.Gaps.Truncate(at.Position) || gaps.ReachPast(stored, at.Position) {
		changes = append(changes, h.DiscardedChange()...)
	}
	if list := h.FenceList().Truncate(length); len(list) > 0 {
		h.Fences.Store(&list)
		changes = append(changes, journal.Change{Key: h.who.Key(metastore.KeyFences), Value: list.Encode()})
	}
	h.Holes.truncate(at.Position)
	changes = append(changes, h.UnsavedHoles()...)
	// Compacted offsets below the end are shown again too: the records that superseded them may be lost.
	// A base has those records itself, so it stays.
	base := h.Base().Limited(end)
	h.Compaction.Store(new(cleaner.State).WithBase(base))
	if t := h.who.Topic(); base != (rewrite.Base{}) || t != nil && topicconfig.Rewrites(t.Info.Overrides) { // the commit of another may be in flight
		changes = append(changes, metastore.SetBase(h.who.ID, base))
	}
	return append(changes, journal.Change{Key: h.who.Key(metastore.KeyCompacted)})
}
