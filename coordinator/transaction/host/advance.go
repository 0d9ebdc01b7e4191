package host

import (
	"context"
	"fmt"
	"time"

	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/coordinator/transaction/internal/state"
	"github.com/iggykafka/gateway/internal/util/lists"
)

// The methods in this file take a locked entry.

// advance moves an entry to its next state, saves it and carries out a decision.
//
// A state whose save fails is kept and saved again later. The failed write may have
// reached the store, so going back could contradict what a restart would load.
func (h *Host) advance(ctx context.Context, e *entry, next *state.State) transaction.Code {
	if next == e.state.Load() {
		return transaction.None
	}
	if err := h.table.admit(e, next); err != nil {
		return h.overLimit(ctx, e, err)
	}
	h.install(e, next)
	e.saved, e.input, e.limited = saveRequired, e.input.after(next), false
	return h.settle(ctx, e)
}

// settle saves the entry's state if that is required, and then tries to complete a
// prepared transaction. Only a failed save is a refusal.
func (h *Host) settle(ctx context.Context, e *entry) transaction.Code {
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

func (h *Host) install(e *entry, next *state.State) {
	if s := e.state.Load(); s == nil || s.Phase != transaction.Ongoing {
		h.startTimeout(e)
	}
	h.table.count(e, next)
	h.pending.replace(e.id, e.state.Swap(next), next)
}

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

// complete carries out a decision that is in the store.
func (h *Host) complete(ctx context.Context, e *entry) error {
	s := e.state.Load()
	if len(s.Partitions) > 0 {
		failed, err := h.store.WriteMarkers(ctx, Marker(s.Marker()), s.Partitions)
		s = s.Unmarked(failed)
		h.install(e, s)
		if err != nil {
			return fmt.Errorf("write markers: %w", err)
		}
	}
	hasOffsets := s.Phase == transaction.PrepareCommit && len(s.Groups) > 0
	if hasOffsets {
		for _, g := range s.Groups {
			if err := h.commitPending(ctx, g); err != nil {
				return fmt.Errorf("commit the offsets of group %q: %w", g.ID, err)
			}
		}
	}
	h.install(e, s.Complete(time.Now()))
	// A repeated marker is harmless, so the completion can wait for the producer's next
	// write. Repeated offsets are not, because the group may be deleted in between.
	e.saved = saveDeferred
	if hasOffsets {
		return h.save(ctx, e)
	}
	return nil
}

// commitPending commits a group's pending offsets, except those that were superseded.
func (h *Host) commitPending(ctx context.Context, g state.Group) error {
	committed, err := h.committed(ctx, g.ID, lists.Map(g.Offsets, func(o state.PendingOffset) transaction.Partition { return o.Partition }))
	if err != nil {
		return err
	}
	var offsets []CommittedOffset
	for _, o := range g.Offsets {
		if current, found := committed[o.Partition]; !found || !o.SupersededBy(current) {
			offsets = append(offsets, toCommitted(o))
		}
	}
	if len(offsets) == 0 {
		return nil
	}
	return h.store.CommitOffsets(ctx, g.ID, offsets)
}

func toCommitted(o state.PendingOffset) CommittedOffset {
	return CommittedOffset{Offset: o.Offset, Time: time.UnixMilli(o.Time)}
}

// committed identifies a group's committed offsets.
func (h *Host) committed(ctx context.Context, group string, partitions []transaction.Partition) (map[transaction.Partition]state.Committed, error) {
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
