package writer

import (
	"context"
	"errors"
	"fmt"

	"github.com/iggykafka/gateway/core/backend"
)

// This file appends to a mirror, which is a topic that keeps the offsets of a topic in another cluster. An import is
// one call with consecutive batches that already have their offsets. They go through the queue like any others, but the
// writer checks them with admitImported instead of by their sequence numbers.

// importState is what the batches of one import share. After they are queued, it belongs to the
// writer's goroutine.
type importState struct {
	// source names the topic that the batches come from. It must equal the mirror's topic config mirror.source.
	source string
	// storedCount is how many of the import's batches are in the log so far, and thus the index of the next one.
	storedCount int
}

// Import appends batches that already have their offsets. The partition must have the batch format. Each attempt to
// send checks again that the topic is a mirror of request.Source, and that its log ends where the batches begin. Moving
// the log start offset is left to the caller.
//
// A caller that is unsure whether an earlier import was stored can pass no batches. Import then waits for the send in
// flight, and checks only that the topic is that mirror, and that its log ends at request.ExpectedEnd. If the result is
// nil, backend.ErrNotMirror or backend.ErrOffsetOutOfRange, no earlier send can still add records.
func (w *Writer) Import(ctx context.Context, request backend.Import) backend.Imported {
	var err error
	switch {
	case !w.Format.IsBatchFormat():
		err = backend.ErrNotMirror
	case len(request.Batches) > 0:
		err = w.importBatches(ctx, &request)
	default:
		err = w.runBetweenSends(ctx, func(context.Context) error {
			return w.state.checkImport(request.Source, request.ExpectedEnd, w.state.logEnd.Offset)
		})
	}
	// A caller that expected the wrong end gets the bounds too, and so learns where the log ends.
	if err == nil || errors.Is(err, backend.ErrOffsetOutOfRange) {
		return backend.Imported{Err: err, Bounds: w.Bounds.Visible()}
	}
	return backend.Imported{Err: err}
}

// importBatches queues the batches, waits for their results, and returns the first error.
func (w *Writer) importBatches(ctx context.Context, request *backend.Import) error {
	state := &importState{source: request.Source}
	results := enqueueAndWait(ctx, len(request.Batches), func(i int, b *pendingBatch) error {
		b.imported = state
		b.hasFinalTimestamp = true // it keeps the source's log append time
		return w.enqueue(ctx, b, &backend.Append{Batch: request.Batches[i]})
	})
	for _, result := range results {
		if result.Err != nil {
			return result.Err
		}
	}
	return nil
}

// errImportBroken is for the batches of an import that follow a failed one. Such a batch may begin at the log end
// offset by chance, but must not be stored without those before it.
var errImportBroken = fmt.Errorf("%w: an earlier batch of the import was not stored", backend.ErrOffsetOutOfRange)

// admitImported returns nil if an imported batch can be added to the send that is being planned. It has to be the next
// batch of its import: the one after those that are stored, or that are in the plan already.
func (s *appendState) admitImported(plan *sendPlan, b *pendingBatch) error {
	nextIndex := b.imported.storedCount
	if len(plan.batches) > 0 {
		previous := plan.batches[len(plan.batches)-1]
		if previous.imported == b.imported {
			nextIndex = previous.indexInCall + 1
		}
	}
	if b.indexInCall != nextIndex {
		return errImportBroken
	}
	return s.checkImport(b.imported.source, b.batch.BaseOffset, plan.end.Offset)
}

// checkImport returns an error unless the topic is a mirror of source, and the log end offset is the expected one.
func (s *appendState) checkImport(source string, expectedEnd, actualEnd int64) error {
	switch topic := s.Partition.Topic(); {
	case topic == nil:
		return backend.ErrUnknownTopic
	case source == "" || topic.Info.Config.MirrorSource != source:
		return backend.ErrNotMirror
	case expectedEnd != actualEnd:
		return fmt.Errorf("%w: the log end offset is %d, not %d", backend.ErrOffsetOutOfRange, actualEnd, expectedEnd)
	}
	return nil
}
