package host

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// This file repairs two inconsistencies that lost writes can leave between the coordinator's states
// (one for each transactional ID) and the partitions. A state is "outdated" if a partition has seen
// a higher epoch of its producer. A transaction is an "orphan" if it is open in a partition, but no
// state includes it, so that nothing would ever end it.

// repair undoes the effects of lost writes, until the host stops. The states and each
// partition can lose their latest writes independently, as in a power failure. A partition
// on another server can do so while the host is running.
func (h *Host) repair() {
	for h.ctx.Err() == nil {
		if h.epochsUnchecked {
			err := h.removeOutdatedIDs()
			h.epochsUnchecked = err != nil
			h.logRepairError(err)
		}
		if backoff.Sleep(h.ctx, repairInterval) == nil { // fails only if the host stops
			h.logRepairError(h.attemptRecovery()) // ends orphans
		}
	}
}

func (h *Host) logRepairError(err error) {
	if err != nil && h.ctx.Err() == nil {
		h.log.Warn("cannot compare the partitions with the transaction states; retrying", zap.Error(err))
	}
}

// removeOutdatedIDs removes the IDs whose producer has a higher epoch in a partition. An epoch
// is saved before it is used, so the store has lost writes of such an ID. The partition would
// fence every new producer of the ID until the epoch had caught up. Once the ID is removed,
// its next producer gets a new producer ID.
func (h *Host) removeOutdatedIDs() error {
	epochs, err := h.store.HighestEpochs(h.ctx)
	if err != nil {
		return fmt.Errorf("list producer epochs: %w", err)
	}
	var errs []error
	for _, e := range h.table.all() {
		if s := e.state.Load(); s != nil && s.Producer.Epoch < epochs[s.Producer.ID] {
			errs = append(errs, h.removeID(e.id, s.Producer))
		}
	}
	return errors.Join(errs...)
}

// removeID removes a transactional ID, after aborting its open transaction, unless the ID has been
// given another producer ID in the meantime.
func (h *Host) removeID(id string, outdated transaction.Producer) error {
	code := h.withEntry(h.ctx, id, func(ctx context.Context, e *entry) transaction.Code {
		for s := e.state.Load(); s != nil && s.Producer.ID == outdated.ID; s = e.state.Load() {
			if s.Prepared() { // a commit or abort is still being completed
				return transaction.ConcurrentTransactions
			}
			env, err := h.transitionEnv(ctx, s)
			if err != nil {
				return h.unavailable(ctx, e, err)
			}
			// Retire aborts an ongoing transaction, and otherwise returns nil, which deletes the ID.
			if code := h.transition(ctx, e, s.Retire(env)); code != transaction.None {
				return code
			}
		}
		return transaction.None
	})
	if code != transaction.None {
		return fmt.Errorf("remove the outdated state of transactional ID %q: %v", id, code)
	}
	h.log.Warn("removed a transactional ID whose epoch was lower than in a partition; its producer must start again",
		zap.String("transactional_id", id), zap.Int64("producer_id", outdated.ID), zap.String("producer_id_string", strconv.FormatInt(outdated.ID, 10)),
		zap.Int16("epoch", outdated.Epoch))
	return nil
}

// endOrphans ends the transactions that are open in a partition but that no state
// accounts for. They would block read_committed consumers forever. It may run while
// requests are served.
func (h *Host) endOrphans(ctx context.Context) error {
	open, err := h.store.OpenTransactions(ctx)
	if err != nil {
		return fmt.Errorf("list open transactions: %w", err)
	}
	if len(open) == 0 {
		return nil
	}
	owners := map[int64]string{} // transactional IDs by producer ID, including the previous one
	for _, e := range h.table.all() {
		if s := e.state.Load(); s != nil {
			if s.Previous.ID >= 0 && owners[s.Previous.ID] == "" {
				owners[s.Previous.ID] = e.id
			}
			owners[s.Producer.ID] = e.id
		}
	}
	var errs []error
	for _, t := range open {
		// For an unknown producer, the lookup gives the transactional ID "", which never has a state.
		errs = append(errs, h.endIfOrphan(ctx, owners[t.Producer.ID], t))
	}
	return errors.Join(errs...)
}

// endIfOrphan locks the entry of a transactional ID and calls endOrphan.
func (h *Host) endIfOrphan(ctx context.Context, id string, t OpenTransaction) error {
	e, err := h.table.lock(ctx, id)
	if err != nil {
		return err
	}
	defer h.scheduleAndUnlock(e)
	return h.endOrphan(ctx, e, t)
}

// endOrphansBeforeAdd ends any orphan that the producer has in the partitions that it is about to
// add. Otherwise the orphan's records would become part of the new transaction, and commit with it.
// The entry must be locked.
func (h *Host) endOrphansBeforeAdd(ctx context.Context, e *entry, r transaction.AddRequest) error {
	if !h.mayHaveOrphans.Load() { // set after a failover, until all partitions have been searched
		return nil
	}
	for _, p := range r.Partitions {
		if err := h.endOrphan(ctx, e, OpenTransaction{Partition: p, Producer: r.Producer}); err != nil {
			return err
		}
	}
	return nil
}

// endOrphan writes a marker for t if t is still open in its partition and is not part of the
// entry's open transaction. The entry must be locked.
func (h *Host) endOrphan(ctx context.Context, e *entry, t OpenTransaction) error {
	marker, orphan := e.state.Load().OrphanMarker(t.Producer, t.Partition)
	if !orphan {
		return nil
	}
	// The transaction may have ended since it was listed. While the lock is held, the
	// producer can neither end a transaction nor add the partition to a new one.
	if open, err := h.store.StillOpen(ctx, t); err != nil || !open {
		return err
	}
	if _, err := h.store.WriteMarkers(ctx, Marker(marker), []transaction.Partition{t.Partition}); err != nil {
		return fmt.Errorf("end the orphaned transaction of producer %d: %w", t.Producer.ID, err)
	}
	h.log.Warn("ended a transaction that was open in a partition but not in the coordinator",
		zap.Int64("producer_id", t.Producer.ID), zap.String("producer_id_string", strconv.FormatInt(t.Producer.ID, 10)),
		zap.Stringer("topic_id", t.Partition.Topic),
		zap.Int32("partition", t.Partition.Index), zap.Bool("committed", marker.Commit))
	return nil
}
