package host

import (
	"errors"
	"time"

	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/coordinator/transaction/internal/state"
)

// inputAge tells whether a producer may hold input that was consumed before the host started.
// If the groups were lost in that restart, another consumer may have been given the same input.
// The membership check cannot tell: the producer may name no consumer, or one that has rejoined.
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

// after returns the age once a request or a timeout has led to a state.
func (a inputAge) after(next *state.State) inputAge {
	switch {
	case next == nil, next.Phase == transaction.Empty, next.Phase == transaction.PrepareAbort:
		return inputCurrent
	case next.Phase == transaction.PrepareCommit:
		return min(a, inputUnknown)
	}
	return a
}

// checkInput returns why the offsets of a locked entry may be stale, or nil. committed holds the
// group's committed offsets for the request's partitions.
func (h *Host) checkInput(e *entry, r transaction.OffsetsRequest, committed map[transaction.Partition]state.Committed) error {
	switch {
	case !r.VolatileGroup:
		return nil
	case e.input == inputOld:
		return errors.New("the transaction was open when the gateway restarted and lost its groups")
	case e.input == inputUnknown && time.Since(h.started) < h.cfg.MaxTimeout:
		return errors.New("the producer may have begun the transaction before the gateway restarted and lost its groups")
	}
	// A producer with input of unknown age has sent no offsets since the start, so any that
	// exist are another's. Current input conflicts only with offsets from before the start,
	// which a consumer that does not require stable offsets has not waited for.
	unknown := e.input == inputUnknown
	pending := h.pending.partitions(r.Group, !unknown)
	for _, o := range r.Offsets {
		if pending[o.Partition] || unknown && committed[o.Partition].Time > h.started.UnixMilli() {
			return errors.New("a partition has had two consumers since the gateway restarted and lost its groups")
		}
	}
	return nil
}
