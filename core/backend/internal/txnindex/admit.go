package txnindex

import (
	"fmt"
	"math"
	"math/rand/v2"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record"
)

// errGuardLost is for a guard from an earlier index of the partition. It matches backend.ErrUnavailable, so that the
// producer retries, and gets a new guard.
var errGuardLost = fmt.Errorf("%w: %w: the partition has been reloaded since the batch was verified", backend.ErrInvalidTxnState, backend.ErrUnavailable)

// guard is the partition's side of a backend.Guard. All writes of a producer's transaction share it. A write is
// "announced" when Index.Guard is called for it. A guard is never stored, so a restart or a reload invalidates it.
type guard struct {
	token uint64 // 0: no guard has been handed out. The upper half is Index.instance.
	epoch int16  // the highest that was announced
	// minEpoch excludes the writes of transactions that have ended since the token was handed out.
	minEpoch int16
	// firstSequence is the lowest sequence that was announced in the epoch.
	firstSequence int32
}

// afterMarker returns the guard that is valid after a marker with the given epoch.
//
// Normally the marker invalidates the guard. But the first write of the next transaction can take its guard before the
// previous transaction's marker arrives, and that guard must survive. Such a marker has a lower epoch than the guard.
// With bumped, it may also have the same epoch: see backend.Marker.EpochPerTransaction.
func (g guard) afterMarker(epoch int16, bumped bool) guard {
	if g.epoch > epoch || g.epoch == epoch && bumped {
		g.minEpoch = g.epoch
		return g
	}
	return guard{}
}

func (x *Index) newToken() uint64 {
	if x.instance == 0 {
		x.instance = rand.Uint32() | 1 // #nosec G404 -- tokens must differ, and are no secrets
	}
	return uint64(x.instance)<<32 | uint64(rand.Uint32()) // #nosec G404 -- the same
}

// Guard implements backend.Transactions.GuardAppend.
func (x *Index) Guard(w backend.TransactionalWrite, now int64) (backend.Guard, error) {
	if err := x.checkProducer(w.ProducerID, w.ProducerEpoch); err != nil {
		return backend.Guard{}, err
	}
	p := x.producer(w.ProducerID, now)
	if err := p.checkDoubt(w); err != nil {
		return backend.Guard{}, err
	}
	if !p.isOpen() {
		p.since = now
		x.report(p)
	}
	sequence := w.BaseSequence
	if w.EpochPerTransaction {
		sequence = 0
	}
	switch g := &p.guard; {
	case g.token == 0, w.ProducerEpoch < g.minEpoch: // nobody has verified that higher epoch
		*g = guard{token: x.newToken(), epoch: w.ProducerEpoch, firstSequence: sequence}
	case w.ProducerEpoch > g.epoch:
		g.epoch, g.firstSequence = w.ProducerEpoch, sequence
	case w.ProducerEpoch == g.epoch:
		g.firstSequence = min(g.firstSequence, sequence)
	}
	return backend.Guard{Open: p.isOpen() && p.epoch == w.ProducerEpoch, Token: p.guard.token}, nil
}

func (x *Index) checkProducer(id int64, epoch int16) error {
	switch {
	case id < 0:
		return fmt.Errorf("%w: invalid producer id %d", backend.ErrInvalidTxnState, id)
	case epoch < 0:
		return fmt.Errorf("%w: %d", backend.ErrInvalidProducerEpoch, epoch)
	}
	return x.CheckEpoch(id, epoch)
}

// CheckEpoch returns backend.ErrInvalidProducerEpoch if a transactional batch or a marker
// has fenced the epoch.
func (x *Index) CheckEpoch(producerID int64, epoch int16) error {
	if p := x.producers[producerID]; p != nil && epoch < p.epoch {
		return fmt.Errorf("%w: producer %d has epoch %d, not %d", backend.ErrInvalidProducerEpoch, producerID, p.epoch, epoch)
	}
	return nil
}

// Admit returns an error if a batch must not be appended. The batch must not be a duplicate. sequenced reports that
// producerstate knows the producer, and so has checked the batch's sequence.
func (x *Index) Admit(b *record.Batch, g backend.Guard, sequenced bool) error {
	p := x.producers[b.ProducerID]
	switch {
	case b.Control():
		return fmt.Errorf("%w: a control batch cannot be appended", backend.ErrInvalidTxnState)
	case p.isOpen() && (!b.Transactional() || b.ProducerEpoch != p.epoch):
		return fmt.Errorf("%w: producer %d has an open transaction of epoch %d at offset %d",
			backend.ErrInvalidTxnState, p.id, p.epoch, p.first)
	case !b.Transactional():
		return nil
	case g.Token != 0 && (p == nil || g.Token>>32 != uint64(x.instance)):
		return errGuardLost
	case g.Token == 0 || g.Token != p.guard.token || b.ProducerEpoch < p.guard.minEpoch:
		return fmt.Errorf("%w: the batch is not part of an ongoing transaction", backend.ErrInvalidTxnState)
	case !sequenced && !p.isOpen() && b.ProducerEpoch == p.guard.epoch && b.BaseSequence-g.Skipped > p.guard.firstSequence:
		// An unknown producer may start at any sequence. This batch must still not overtake
		// an earlier one that the coordinator refused with a retriable error.
		return fmt.Errorf("%w: expected %d, got %d", backend.ErrOutOfOrderSequence, p.guard.firstSequence, b.BaseSequence)
	}
	return nil
}

// CheckMarker returns the batch to store for a marker, or an error if the marker is fenced.
func (x *Index) CheckMarker(m backend.Marker, now int64) (record.Batch, error) {
	if err := x.checkProducer(m.ProducerID, m.ProducerEpoch); err != nil {
		return record.Batch{}, err
	}
	m = x.Resolve(m)
	switch p := x.producers[m.ProducerID]; {
	case p == nil:
	case m.EpochPerTransaction && p.isOpen() && m.ProducerEpoch == p.epoch && p.epoch != math.MaxInt16:
		return record.Batch{}, fmt.Errorf("%w: a marker of epoch %d cannot end a transaction of the same epoch",
			backend.ErrInvalidProducerEpoch, p.epoch)
	case m.CoordinatorEpoch < p.coordinatorEpoch:
		return record.Batch{}, fmt.Errorf("%w: epoch %d is below %d", backend.ErrCoordinatorFenced, m.CoordinatorEpoch, p.coordinatorEpoch)
	}
	x.producer(m.ProducerID, now).bumped = m.EpochPerTransaction
	return record.Marker{
		ProducerID: m.ProducerID, ProducerEpoch: m.ProducerEpoch, CoordinatorEpoch: m.CoordinatorEpoch, Commit: m.Commit,
	}.Batch(now), nil
}
