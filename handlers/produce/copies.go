package produce

import (
	"context"
	"errors"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/core/backend"
)

// This file keeps a batch from being stored after its producer was told that it is not. That is
// invariant 4 in order.go.
//
// A producer whose requests time out closes its connection, and retries on a new one. The old
// connection's requests still arrive, and the gateway may see its end only after all of them.
// Suppose that they have batches A and B, and that A expires in the producer. The retry of B is then
// out of order, so the producer sends those records again in a new epoch. If the old connection
// stored A and B in between, the records of B would be there twice.
//
// So a permanent error rules out the producer's older connections, for that partition and epoch
// (failedBatches.rejected). A copy that is already in the store is past that check. Its retry
// therefore waits until it has ended, and is then recognized as a duplicate if it was stored.

// errSuperseded closes a connection that its producer has replaced.
var errSuperseded = errors.New("a batch of this producer was rejected on a newer connection")

// batchID is what all copies of an idempotent producer's batch have in common.
type batchID struct {
	partition  backend.Partition
	producerID int64
	span
}

// inProgress has the batches that are between order.enforce and the recording of their results.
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

func timeOut(entries []entry) {
	for i := range entries {
		if e := &entries[i]; e.code == 0 {
			e.code = kerr.RequestTimedOut.Code
		}
	}
}
