package host

import (
	"errors"
	"time"

	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/coordinator/transaction/internal/state"
)

// This file protects exactly-once processing when the gateway restarts and loses its groups, as it
// does with the memory group coordinator. Transactions survive the restart, but the partitions of a
// group may be given to a new consumer while a transactional producer still works on records that
// the old consumer read (its "input"). If both committed, those records would be processed twice,
// so offsets for such input are refused.

// inputAge records whether a producer may hold input that was consumed before the host started. The
// usual membership check cannot detect that: the producer may name no consumer, or one that has
// since rejoined.
//
// Offsets that were pending before the restart may commit. They passed the membership check then,
// and consumers that require stable offsets have been waiting for them since.
type inputAge int8

const (
	// inputCurrent means that the producer has been initialized, has aborted or has had offsets
	// accepted since the start. An application rewinds its consumer after an abort.
	inputCurrent inputAge = iota
	// inputUnknown means that the producer is from before the start, but its transaction is not.
	// Clients begin a transaction without telling the coordinator, so its input may still be old.
	inputUnknown
	// inputOld means that the ongoing transaction was open at the start.
	inputOld
)

// loadedInputAge returns the age for a state that was loaded from the store.
func loadedInputAge(s *state.State) inputAge {
	if s.Phase == transaction.Ongoing {
		return inputOld
	}
	return inputUnknown
}

// after returns the age that follows a when the transactional ID moves to the state next.
func (a inputAge) after(next *state.State) inputAge {
	switch {
	case next == nil, next.Phase == transaction.Empty, next.Phase == transaction.PrepareAbort:
		return inputCurrent
	case next.Phase == transaction.PrepareCommit:
		return min(a, inputUnknown)
	}
	return a
}

// checkInput returns an error if the offsets in r may be for input from before the restart, or
// conflict with such offsets. committed holds the group's committed offsets for the request's
// partitions. The entry must be locked.
func (h *Host) checkInput(e *entry, r transaction.OffsetsRequest, committed map[transaction.Partition]state.Committed) error {
	switch {
	case !r.VolatileGroup:
		return nil
	case e.input == inputOld:
		return errors.New("the transaction was open when the gateway restarted and lost its groups")
	case e.input == inputUnknown && time.Since(h.started) < h.cfg.MaxTimeout:
		return errors.New("the producer may have begun the transaction before the gateway restarted and lost its groups")
	}
	// Look for evidence of a second consumer. A producer whose input has an unknown age has sent no
	// offsets since the start, so any pending or newly committed offset is another producer's. A
	// producer with current input conflicts only with offsets that have been pending since before
	// the start: its consumer did not wait for them, unless it requires stable offsets.
	unknown := e.input == inputUnknown
	pending := h.pending.partitions(r.Group, !unknown)
	for _, o := range r.Offsets {
		if pending[o.Partition] || unknown && committed[o.Partition].Time > h.started.UnixMilli() {
			return errors.New("a partition has had two consumers since the gateway restarted and lost its groups")
		}
	}
	return nil
}
