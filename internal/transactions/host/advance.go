package host

import (
	"context"
	"fmt"
	"time"

	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/core/lists"
	"github.com/iggykafka/gateway/internal/transactions/host/internal/state"
)

// This file saves the state changes of a transactional ID, and carries out commits and aborts. A
// transaction is "decided", or prepared, once it is known whether it commits or aborts. An entry
// holds the state of one transactional ID, and a method that takes an entry needs it locked.
// Offsets from TxnOffsetCommit are "pending" until their transaction ends.

// transition makes next the entry's state, after checking the limits, and saves it. If next is a
// decided transaction, transition also tries to complete it.
//
// If the save fails, next stays in memory and is saved again later. The failed write may
// have reached the store, so reverting could contradict what a restart would load.
func (h *Host) transition(ctx context.Context, e *entry, next *state.State) transaction.Code {
	if next == e.state.Load() {
		return transaction.None
	}
	if err := h.table.checkAndCount(e, next); err != nil {
		return h.overLimit(ctx, e, err) // logs err and returns its error code
	}
	h.install(e, next)
	e.saved, e.hitLimit = saveRequired, false
	// input tracks whether the producer may be processing records that it consumed before the
	// gateway restarted. Committing their offsets could break exactly-once processing.
	for _, rewound := range e.input.advance(next) {
		h.evidence.Load().trust(rewound, time.Now())
	}
	return h.finishOutstanding(ctx, e)
}

// finishOutstanding finishes an entry's outstanding work. It saves the state if that is required,
// and then tries to complete a decided transaction. It returns an error code only if the save
// fails; a failed completion is retried in the background.
func (h *Host) finishOutstanding(ctx context.Context, e *entry) transaction.Code {
	if e.saved == saveRequired {
		if err := h.save(ctx, e); err != nil {
			return h.unavailable(ctx, e, err)
		}
	}
	if e.state.Load().Prepared() {
		if err := h.complete(ctx, e); err != nil {
			h.warn(ctx, "cannot complete a decided transaction yet; retrying", e, err)
		}
	}
	return transaction.None
}

// install makes next the entry's state in memory, and updates the usage totals and the index of
// pending offsets. It does not save the state.
func (h *Host) install(e *entry, next *state.State) {
	if s := e.state.Load(); s == nil || s.Phase != transaction.Ongoing {
		h.startTimeout(e) // next may begin a transaction, whose timeout counts from now
	}
	h.table.count(e, next)
	h.pending.replace(e.id, e.state.Swap(next), next)
}

// save writes the entry's state to the store, unless it is already saved.
func (h *Host) save(ctx context.Context, e *entry) error {
	if e.saved == saveDone {
		return nil
	}
	if err := h.store.Save(ctx, e.id, e.state.Load().Encode()); err != nil {
		return fmt.Errorf("save transaction state: %w", err)
	}
	e.saved = saveDone
	return nil
}

// complete carries out a commit or abort that has been saved. It writes the transaction markers
// and, for a commit, stores the pending offsets as committed.
func (h *Host) complete(ctx context.Context, e *entry) error {
	s := e.state.Load()
	if len(s.Partitions) > 0 {
		failed, err := h.store.WriteMarkers(ctx, Marker(s.Marker()), s.Partitions)
		s = s.WithRemainingPartitions(failed)
		h.install(e, s)
		if err != nil {
			return fmt.Errorf("write markers: %w", err)
		}
	}
	completed := s.Complete(time.Now())
	// If the completed state is not saved, a restart repeats this function. Writing a marker again
	// is harmless, so the save can be deferred. Committing offsets again is not, because the group
	// may have been deleted in between, so with offsets the state is saved now.
	saved := saveDeferred
	if s.Phase == transaction.PrepareCommit && len(s.Groups) > 0 {
		if err := h.commitPending(ctx, e.id, s.Groups, completed); err != nil {
			return err
		}
		saved = saveDone
	}
	h.install(e, completed)
	e.saved = saved
	return nil
}

// commitPending commits the offsets that a transaction holds for its groups. It saves the completed
// state of the transactional ID with those of the last group.
func (h *Host) commitPending(ctx context.Context, id string, groups []state.Group, completed *state.State) error {
	for i, g := range groups {
		offsets, err := h.notSuperseded(ctx, g)
		if err != nil {
			return fmt.Errorf("read the offsets of group %q: %w", g.ID, err)
		}
		if i == len(groups)-1 {
			err = h.store.CommitAndSave(ctx, g.ID, offsets, id, completed.Encode())
		} else if len(offsets) > 0 {
			err = h.store.CommitOffsets(ctx, g.ID, offsets)
		}
		if err != nil {
			return fmt.Errorf("store the offsets of group %q and the completion: %w", g.ID, err)
		}
	}
	return nil
}

// notSuperseded returns the offsets that a transaction holds for a group, except where a later
// commit has superseded them.
func (h *Host) notSuperseded(ctx context.Context, g state.Group) (offsets []CommittedOffset, _ error) {
	committed, err := h.fetchCommitted(ctx, g.ID, lists.Map(g.Offsets, func(o state.PendingOffset) transaction.Partition { return o.Partition }))
	if err != nil {
		return nil, err
	}
	for _, o := range g.Offsets {
		if current, found := committed[o.Partition]; !found || !o.SupersededBy(current) {
			offsets = append(offsets, toCommitted(o))
		}
	}
	return offsets, nil
}

func toCommitted(o state.PendingOffset) CommittedOffset {
	return CommittedOffset{Offset: o.Offset, Time: time.UnixMilli(o.Time)}
}

// fetchCommitted reads a group's committed offsets, with their commit times, for the given partitions.
// It omits partitions that have none.
func (h *Host) fetchCommitted(ctx context.Context, group string, partitions []transaction.Partition) (map[transaction.Partition]state.Committed, error) {
	if len(partitions) == 0 {
		return nil, nil
	}
	offsets, err := h.store.FetchOffsets(ctx, group, partitions)
	found := make(map[transaction.Partition]state.Committed, len(offsets))
	for _, o := range offsets {
		found[o.Partition] = state.Committed{Offset: o.Offset.Offset, Time: o.Time.UnixMilli()}
	}
	return found, err
}
