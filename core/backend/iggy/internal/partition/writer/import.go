package writer

import (
	"context"
	"errors"
	"fmt"

	"github.com/iggykafka/gateway/core/backend"
)

// This file appends to a mirror, which is a topic that keeps the offsets of a topic in another cluster. An import is
// one call with consecutive batches that already have their offsets. They go through the queue like any others. When
// the writer plans a send, appendState.judge (producers.go) calls admitImported for each, in place of the checks for
// producers.

// importState is what the batches of one import share. After they are queued, it belongs to the
// writer's goroutine.
type importState struct {
	// source names the topic that the batches come from. It must equal the mirror's topic config mirror.source.
	source string
	// storedCount is how many of the import's batches are in the log so far, and thus the index of the next one.
	storedCount int
}

// Import appends batches that already have their offsets. The partition must have the batch format. Each attempt to
// send checks again that the topic is a mirror of in.Source, and that its log ends where the batches begin. Import
// ignores in.LogStart: moving the log start offset is left to the caller.
//
// A caller that is unsure whether an earlier import was stored can pass no batches. Import then waits for the send in
// flight, and checks only that the topic is that mirror, and that its log ends at in.ExpectedEnd. If the result is nil,
// backend.ErrNotMirror or backend.ErrOffsetOutOfRange, no earlier send can still add records.
func (w *Writer) Import(ctx context.Context, in backend.Import) backend.Imported {
	var err error
	switch {
	case !w.Format.IsBatchFormat():
		err = backend.ErrNotMirror
	case len(in.Batches) > 0:
		err = w.importBatches(ctx, &in)
	default:
		// queueQuery runs the function in the writer's goroutine, between two sends. Only its error is needed here.
		_, err = w.queueQuery(ctx, func(context.Context) ([]backend.ProducerState, error) {
			return nil, w.checkImport(in.Source, in.ExpectedEnd, w.state.logEnd.Offset)
		})
	}
	// A caller that expected the wrong end gets the bounds too, and so learns where the log ends.
	if err != nil && !errors.Is(err, backend.ErrOffsetOutOfRange) {
		return backend.Imported{Err: err}
	}
	return backend.Imported{Err: err, Bounds: w.Bounds.Visible()}
}

// importBatches queues the batches, waits for their results, and returns the first error. appendAll calls the function
// once for each batch, with b.index as its number in the import.
func (w *Writer) importBatches(ctx context.Context, in *backend.Import) error {
	shared := &importState{source: in.Source}
	results := appendAll(ctx, len(in.Batches), func(b *pendingBatch) error {
		b.imported = shared
		b.appendTimeFinal = true // it keeps the source's log append time
		return w.enqueue(ctx, b, &backend.Append{Batch: in.Batches[b.index]})
	})
	for _, result := range results {
		if result.Err != nil {
			return result.Err
		}
	}
	return nil
}

// checkImport returns an error unless the topic is a mirror of source, and the log end offset is the expected one.
func (w *Writer) checkImport(source string, expected, end int64) error {
	switch t := w.Partition.Topic(); {
	case t == nil:
		return backend.ErrUnknownTopic
	case source == "" || t.Info.Config.MirrorSource != source:
		return backend.ErrNotMirror
	case expected != end:
		return fmt.Errorf("%w: the log end offset is %d, not %d", backend.ErrOffsetOutOfRange, end, expected)
	}
	return nil
}

// errImportBroken is for the batches of an import that follow a failed one. Such a batch may begin at the log end
// offset by chance, but must not be stored without those before it.
var errImportBroken = fmt.Errorf("%w: an earlier batch of the import was not stored", backend.ErrOffsetOutOfRange)

// admitImported returns nil if the imported batch b can be added to the request r, which is being planned.
func (w *Writer) admitImported(r *request, b *pendingBatch) error {
	// expected is the index of the import's next batch: the one after those stored, or after its last one in r.
	expected := b.imported.storedCount
	if n := len(r.batches); n > 0 && r.batches[n-1].imported == b.imported {
		expected = r.batches[n-1].index + 1
	}
	if b.index != expected {
		return errImportBroken
	}
	plannedEnd := r.endMark.Offset // after the batches that r has so far
	return w.checkImport(b.imported.source, b.batch.BaseOffset, plannedEnd)
}
