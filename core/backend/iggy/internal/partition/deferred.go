package partition

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/loss"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/writer"
)

// A transaction can end while one of its topics has disappeared from Iggy, but may still return. Waiting for the topic
// would block the producer, perhaps for ever. Dropping the marker would be wrong too: if the topic returned, the
// producer's next marker would commit or abort these records as well. So the marker is "deferred". The journal keeps
// it, and the partition writes it before it serves anything else.

// deferredMarkers tells a partition whether it has to look for deferred markers in the journal.
type deferredMarkers struct {
	// unchecked is above 0 while the journal may have some. It is a counter, so that a marker which is deferred during
	// writeDeferredMarkers is not forgotten.
	unchecked atomic.Int64
	writing   part.Mutex
}

// deferMarker stores a marker whose topic was not found. If the topic is deleted for good, it returns cause instead.
func (l *Logs) deferMarker(ctx context.Context, m backend.Marker, cause error) error {
	if !l.env.Meta.HasTopic(m.Partition.Topic) {
		return cause
	}
	err := l.env.Meta.DeferMarker(ctx, m)
	if p := l.find(m.Partition); p != nil { // the topic has returned, or is about to go
		p.deferred.unchecked.Add(1)
	}
	return part.TranslateUnsent(err)
}

// writeDeferredMarkers writes the partition's deferred markers, and removes them from the journal. If the partition is
// refused because of a loss, it keeps them and returns nil.
func (p *Partition) writeDeferredMarkers(ctx context.Context) error {
	if p.deferred.unchecked.Load() == 0 {
		return nil
	}
	if err := p.deferred.writing.Lock(ctx); err != nil {
		return err
	}
	defer p.deferred.writing.Unlock()
	seen := p.deferred.unchecked.Load()
	markers, deletions, err := metastore.DeferredMarkers(p.Journal, p.ID)
	if err != nil {
		return err
	}
	// Use the partition's writer directly, because Logs.Get would call writeDeferredMarkers again.
	own := func(context.Context, backend.Partition) (*writer.Writer, error) { return p.Writer, p.CheckWritable() }
	for _, err := range appendMarkers(ctx, own, markers, p.env.Now()) {
		switch {
		case errors.As(err, new(loss.Refusal)):
			return nil // the caller may be about to accept the loss
		// A marker that is rejected for its producer's or its coordinator's epoch is dropped like a written one.
		case err != nil && !errors.Is(err, backend.ErrInvalidProducerEpoch) && !errors.Is(err, backend.ErrCoordinatorFenced):
			return part.TranslateUnsent(err)
		}
	}
	if err := p.Journal.CommitAll(ctx, deletions); err != nil {
		return part.TranslateUnsent(err)
	}
	p.deferred.unchecked.CompareAndSwap(seen, 0)
	return nil
}
