package produce

import (
	"context"
	"errors"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/core/backend"
)

// This file keeps a batch from being stored after its producer was told that the batch has failed. That is invariant
// 4 in order.go. The "copies" of a batch are its first transmission and its retries.
//
// A producer whose requests time out closes its connection, and retries on a new one. The old connection's requests
// still arrive, and the gateway may notice the disconnect only after it has handled them all. Suppose that those
// requests have the batches A and B, and that the producer gives up on A because A has expired. It retries only B,
// which is rejected as out of order. So the producer sends B's records again in a new epoch. If the old connection
// stored A and B in between, the log would have B's records twice.
//
// Two rules prevent that:
//
//   - Once a batch has got a permanent error, the producer's older connections may store nothing more in that
//     partition and epoch (failedBatches.rejected).
//   - A copy that has already been passed to the store is past that check. So a retry waits until the earlier copy
//     has its result (inProgress). If that copy was stored, the store recognizes the retry as a duplicate.

// errSuperseded closes a connection that its producer has replaced.
var errSuperseded = errors.New("a batch of this producer was rejected on a newer connection")

// batchID is what all copies of an idempotent producer's batch have in common.
type batchID struct {
	partition  backend.Partition
	producerID int64
	span
}

// inProgress tracks the batches that requests are handling, from before order.enforce until their results are
// recorded. For each batch, ended has a channel that is closed when its request is done.
type inProgress struct {
	mu    sync.Mutex
	ended map[batchID]chan struct{}
}

func newInProgress() *inProgress { return &inProgress{ended: map[batchID]chan struct{}{}} }

// enter waits until no copy of a request's valid batches is in progress, and keeps other copies out
// until leave is called. If ctx ends first, it fails those batches.
func (p *inProgress) enter(ctx context.Context, entries []entry) (leave func()) {
	var ids []batchID
	for i := range entries {
		if e := &entries[i]; e.code == 0 && e.batch.ProducerID >= 0 {
			ids = append(ids, batchID{e.partition(), e.batch.ProducerID, spanOf(e.batch)})
		}
	}
	if len(ids) == 0 {
		return func() {}
	}
	ended := make(chan struct{})
	for other := p.add(ids, ended); other != nil; other = p.add(ids, ended) {
		select {
		case <-other:
		case <-ctx.Done():
			timeOut(entries)
			return func() {}
		}
	}
	return func() {
		p.remove(ids)
		close(ended)
	}
}

// add adds all of the batches and returns nil, or adds none and returns what to wait for. A request
// that waits thus holds nothing, so two cannot wait for each other.
func (p *inProgress) add(ids []batchID, ended chan struct{}) <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, id := range ids {
		if other := p.ended[id]; other != nil {
			return other
		}
	}
	for _, id := range ids {
		p.ended[id] = ended
	}
	return nil
}

func (p *inProgress) remove(ids []batchID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, id := range ids {
		delete(p.ended, id)
	}
}

// timeOut fails the entries that have no error yet with REQUEST_TIMED_OUT.
func timeOut(entries []entry) {
	for i := range entries {
		if e := &entries[i]; e.code == 0 {
			e.code = kerr.RequestTimedOut.Code
		}
	}
}
