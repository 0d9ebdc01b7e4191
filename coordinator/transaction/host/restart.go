package host

import (
	"errors"
	"time"

	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/coordinator/transaction/internal/state"
)

// This file protects exactly-once processing when the gateway restarts and loses its groups, as it
// does with the memory group coordinator.
//
// A consume-transform-produce application reads records (its "input"), writes results in a
// transaction, and commits the input's offsets in that same transaction. Suppose that:
//
//  1. Instance A reads offsets 0 to 9 of a partition, and begins a transaction.
//  2. The gateway restarts. The transaction survives, but the group does not.
//  3. Instance B joins the new group, is assigned the partition, and also reads offsets 0 to 9.
//
// If both transactions committed, those records would be processed twice. So TxnOffsetCommit is
// rejected if its producer may have read its input before the restart.

// inputStatus records whether a producer may be working on records that were read before the
// restart. The usual check of the group's generation cannot detect that: TxnOffsetCommit may name
// no group member, or one that has since rejoined.
//
// Offsets that TxnOffsetCommit added before the restart (which are "pending" until the transaction
// ends) may still commit. They passed the generation check then, and consumers that require stable
// offsets (KIP-447) have been waiting for them since.
type inputStatus int8

const (
	// inputAfterRestart means that the input is safe. Since the restart, the producer has been
	// initialized, has had offsets accepted, or has aborted, after which an application rewinds its
	// consumer and reads again.
	inputAfterRestart inputStatus = iota
	// inputUnknown means that the producer was initialized before the restart, but had no open
	// transaction then. Its input may still predate the restart, because clients begin a
	// transaction without telling the coordinator.
	inputUnknown
	// inputBeforeRestart means that the ongoing transaction was already open at the restart.
	inputBeforeRestart
)

// loadedInputStatus returns the status for a transaction state that was loaded from the store.
func loadedInputStatus(s *state.State) inputStatus {
	if s.Phase == transaction.Ongoing {
		return inputBeforeRestart
	}
	return inputUnknown
}

// after returns the new status when the transactional ID moves to the state next, which is nil if
// the ID is removed.
func (status inputStatus) after(next *state.State) inputStatus {
	switch {
	case next == nil, next.Phase == transaction.Empty, next.Phase == transaction.PrepareAbort:
		return inputAfterRestart
	case next.Phase == transaction.PrepareCommit:
		// The old transaction is over, but the application may have buffered more old input.
		return min(status, inputUnknown) // inputBeforeRestart becomes inputUnknown; the others stay
	}
	return status
}

// checkStaleInput returns an error if the offsets in r may be for input from before the restart, or
// conflict with such offsets. committed holds the group's committed offsets for the request's
// partitions, and h.started is the time of the restart. The entry must be locked.
func (h *Host) checkStaleInput(e *entry, r transaction.OffsetsRequest, committed map[transaction.Partition]state.Committed) error {
	switch {
	case !r.VolatileGroup: // the group survives restarts
		return nil
	case e.inputStatus == inputBeforeRestart:
		return errors.New("the transaction was open when the gateway restarted and lost its groups")
	case e.inputStatus == inputUnknown && time.Since(h.started) < h.cfg.MaxTimeout:
		return errors.New("the producer may have begun the transaction before the gateway restarted and lost its groups")
	}
	// Reject the offsets if another consumer has evidently read the same partition:
	//
	//   - With inputUnknown, this producer has sent no offsets since the restart. So any offset that is
	//     pending, or was committed since then, is another producer's.
	//   - With inputAfterRestart, only offsets that have been pending since before the restart
	//     conflict. This producer's consumer may have read the same records, unless it requires
	//     stable offsets.
	unknown := e.inputStatus == inputUnknown
	// If the second argument is true, partitions considers only transactions loaded at the restart.
	pending := h.pending.partitions(r.Group, !unknown)
	for _, o := range r.Offsets {
		if pending[o.Partition] || unknown && committed[o.Partition].Time > h.started.UnixMilli() {
			return errors.New("a partition has had two consumers since the gateway restarted and lost its groups")
		}
	}
	return nil
}
