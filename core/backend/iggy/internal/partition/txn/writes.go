package txn

import (
	"context"
	"fmt"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record"
)

// This file is the index's part in a write. The writer stores one or more batches with each request to Iggy. It calls
// Admit for each batch, and BeginRequest before it sends them. Afterwards it calls ApplyRequest if they were stored, and
// EndRequest in any case. A transactional request activates the partition, and QuietTime without one deactivates it.
//
// An Index has applied the log up to the offset appliedEnd. Its field saved describes its checkpoint in the journal.

const (
	// MaxAborted is the number of aborted transactions in all logs at which no further transaction can begin. The index
	// and the journal hold them in memory.
	MaxAborted = 1_000_000
	// QuietTime is how long a partition stays active after its last transactional send.
	QuietTime = time.Minute
)

// Guard returns the permission to append one transactional batch, which is valid until the marker of its transaction.
// It implements backend.Transactions.GuardAppend.
func (t *Index) Guard(write backend.TransactionalWrite) (backend.Guard, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.index.Guard(write, t.Now().UnixMilli())
}

// Candidate is a batch that the writer wants to send.
type Candidate struct {
	Batch  *record.Batch
	Marker *backend.Marker // set if the batch is a transaction marker
	Guard  backend.Guard   // the permission of any other batch

	// These are the results of the writer's check of the sequence number.
	ProducerKnown bool
	Duplicate     bool
	SequenceErr   error
}

// Admit checks a batch against the rules for transactions, and returns the error with which the writer must reject it.
// An outdated producer epoch takes precedence over SequenceErr, and is the only error for which fenced is true.
func (t *Index) Admit(candidate Candidate, nowMs int64) (fenced bool, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if candidate.Marker != nil {
		return false, t.admitMarker(*candidate.Marker, nowMs)
	}
	batch := candidate.Batch
	if err := t.index.CheckEpoch(batch.ProducerID, batch.ProducerEpoch); err != nil {
		return true, err
	}
	if candidate.Duplicate || candidate.SequenceErr != nil {
		return false, candidate.SequenceErr
	}
	if err := t.index.Admit(batch, candidate.Guard, candidate.ProducerKnown); err != nil {
		return false, err
	}
	beginsTransaction := batch.Transactional() && !t.index.IsOpen(batch.ProducerID)
	if beginsTransaction && t.AbortedCount.Load() >= t.MaxAborted {
		return false, fmt.Errorf("%w: the logs hold the maximum of %d aborted transactions; delete or compact older records",
			backend.ErrStorage, t.MaxAborted)
	}
	return false, nil
}

// admitMarker checks a marker. The caller holds mu.
//
// Before a marker is queued, Resolve turns it into an abort if a loss has left the transaction's outcome in doubt. If
// Resolve would change the marker now, records were lost while it waited.
func (t *Index) admitMarker(marker backend.Marker, nowMs int64) error {
	if t.index.Resolve(marker) != marker {
		return fmt.Errorf("%w: the log has lost records since the marker was queued", backend.ErrUnavailable)
	}
	_, err := t.index.CheckMarker(marker, nowMs)
	return err
}

// BeginRequest is called before the writer sends a request that begins at firstOffset. Until ApplyRequest or
// EndRequest, CatchUp does nothing, because the writer applies its own batches without reading them back. If the
// request is transactional, BeginRequest makes sure that the journal has the partition as active.
func (t *Index) BeginRequest(ctx context.Context, firstOffset int64, transactional bool) error {
	t.mu.Lock()
	t.sending = true
	t.writerHasSent = true
	if transactional {
		t.lastTransactionAt = t.Now()
	}
	savedAsActive := t.saved.active
	t.mu.Unlock()
	if !transactional || savedAsActive {
		return nil
	}
	return t.activate(ctx, firstOffset)
}

// activate marks the partition as active in the journal. An inactive partition has had no transactions since its
// checkpoint, so the index skips ahead to the request's first offset. It never skips beyond the log's last known end.
func (t *Index) activate(ctx context.Context, firstOffset int64) error {
	t.saveLock.Lock()
	defer t.saveLock.Unlock()
	t.mu.Lock()
	if !t.active {
		t.active = true
		t.appliedEnd = min(firstOffset, t.bounds.Visible().End)
	}
	t.saved.noteActivating()
	t.mu.Unlock()
	return t.saveIfChanged(ctx)
}

// ApplyRequest applies the batches of a request that was stored, and ends the request. The batches have their final
// offsets. If they do not begin at appliedEnd, because other messages came first, it leaves all of them to CatchUp.
func (t *Index) ApplyRequest(batches []record.Batch) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sending = false
	if !t.active || t.appliedEnd != batches[0].BaseOffset {
		return
	}
	now := t.Now().UnixMilli()
	for i := range batches {
		t.index.Apply(&batches[i], now)
	}
	t.appliedEnd = batches[len(batches)-1].LastOffset() + 1
}

// EndRequest ends a request, if ApplyRequest has not done so. A failed request may still have left messages in the log,
// so it wakes the waiting readers, which then call CatchUp.
func (t *Index) EndRequest() {
	t.mu.Lock()
	wake := t.sending && t.active
	t.sending = false
	t.mu.Unlock()
	if wake {
		t.watchers.Wake()
	}
}

// DeactivateIfQuiet marks the partition as inactive if the index has applied the whole log, no transaction is open, and
// there has been no transactional send for QuietTime. The next Save stores that.
func (t *Index) DeactivateIfQuiet() {
	t.saveLock.Lock()
	defer t.saveLock.Unlock()
	t.mu.Lock()
	defer t.mu.Unlock()
	log := t.bounds.Snapshot()
	// The end is uncertain while a send is in flight, or while Iggy may have failed to write one to disk (Frozen).
	endKnown := !t.sending && !log.Frozen && log.EndOffsetKnown()
	appliedWholeLog := endKnown && t.appliedEnd >= log.Tail.Offset
	allDecided := appliedWholeLog && len(t.index.Open(t.partition.ID)) == 0
	if t.active && allDecided && t.Now().Sub(t.lastTransactionAt) > QuietTime {
		t.active = false
		t.saved.noteDeactivated()
	}
}
