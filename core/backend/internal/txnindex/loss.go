package txnindex

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/iggykafka/gateway/core/backend"
)

// If a log loses batches, they may include the marker of a transaction that was open before them. That transaction then
// seems to be still open, and the marker of the producer's next transaction would decide both. This file prevents that.
//
// If an earlier index had applied the lost marker, the outcome is known, and stands. Otherwise the transaction is "in
// doubt". It stays open, and only a marker with the next epoch can commit it. Such a marker certainly belongs to it,
// because it comes from transaction version 2, in which each transaction has an epoch of its own (KIP-890). Any other
// marker aborts the transaction, and fences its producer.

// Outcome is what is known of a transaction whose marker may be lost.
type Outcome string

const (
	Unknown   Outcome = "unknown"
	Ongoing   Outcome = "ongoing" // it had no marker
	Committed Outcome = "committed"
	Aborted   Outcome = "aborted"
)

// Loss is what an index knew of the transactions that are open where a log has lost batches.
type Loss struct {
	// At is the first lost offset.
	At int64 `json:"at"`
	// Outcomes is by producer ID. A transaction without an entry has committed if it began before Covered, and is
	// Unknown otherwise.
	Outcomes map[int64]Outcome `json:"outcomes,omitempty"`
	Covered  int64             `json:"covered"`
}

// errInDoubt makes a producer wait until the coordinator has ended its earlier transaction.
var errInDoubt = fmt.Errorf("%w: the outcome of the producer's last transaction is not known yet", backend.ErrUnavailable)

// Loss returns what the index knows of the transactions that were open at the offset at, from which the log has lost
// batches. The index must have every aborted transaction whose marker is between at and covered. complete says that it
// has applied all the lost batches, so that a transaction which it has as open really had no marker.
func (x *Index) Loss(at, covered int64, complete bool) Loss {
	l := Loss{At: at, Covered: covered, Outcomes: map[int64]Outcome{}}
	for _, a := range x.aborted {
		// A transaction that was aborted without a marker ends at the offset before the batch or the loss that ended
		// it.
		if a.FirstOffset < at && a.MarkerOffset >= at-1 {
			l.Outcomes[a.ProducerID] = Aborted
		}
	}
	for _, p := range x.open {
		switch {
		case p.first >= at:
		case complete && !p.inDoubt():
			l.Outcomes[p.id] = Ongoing
		default:
			l.Outcomes[p.id] = Unknown
		}
	}
	return l
}

// Settle applies a loss to an index that has applied the batches before it. It returns the outcomes
// of the open transactions, by producer ID.
func (x *Index) Settle(l Loss) map[int64]Outcome {
	settled := map[int64]Outcome{}
	for _, p := range slices.Clone(x.open) {
		if p.first >= l.At {
			break
		}
		other := Unknown
		if p.first < l.Covered {
			other = Committed
		}
		switch settled[p.id] = cmp.Or(l.Outcomes[p.id], other); settled[p.id] {
		case Committed, Aborted:
			x.end(p, settled[p.id] == Committed, l.At-1)
		case Unknown:
			p.doubtBefore = max(p.doubtBefore, l.At)
		}
	}
	return settled
}

func (p *producer) inDoubt() bool { return p.isOpen() && p.doubtBefore > 0 }

// checkDoubt rejects a write that may not belong to its producer's open transaction.
func (p *producer) checkDoubt(w backend.TransactionalWrite) error {
	switch {
	case !p.inDoubt():
	case w.ProducerEpoch > p.epoch:
		return errInDoubt
	case !w.EpochPerTransaction:
		return fmt.Errorf("%w: the log has lost a part of the transaction of producer %d", backend.ErrInvalidProducerEpoch, p.id)
	}
	return nil
}

// Resolve returns the marker to write in place of m, which differs only for a transaction in doubt.
func (x *Index) Resolve(m backend.Marker) backend.Marker {
	if p := x.producers[m.ProducerID]; p.inDoubt() && m.ProducerEpoch == p.epoch && !m.EpochPerTransaction {
		m.Commit, m.ProducerEpoch = false, min(p.epoch, math.MaxInt16-1)+1
	}
	return m
}

// abortDoubted aborts a transaction in doubt, when the log has a commit marker that may belong to a later transaction.
// Only the records after the loss are certain to be covered by that commit, so the aborted range ends before the loss.
func (x *Index) abortDoubted(p *producer, marker int64) {
	x.aborted = slices.Clone(x.aborted) // readers share it
	x.end(p, false, min(marker, p.doubtBefore-1))
	x.setAborted(x.aborted)
}
