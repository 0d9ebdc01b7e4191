package writer

import (
	"context"
	"errors"
	"fmt"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/storage"
)

// This file has the append that succeeds only if the log still ends where the caller expects. AppendAt queues the batch
// together with the expected offset. When the writer plans the send, appendState.judge (producers.go) compares that
// offset with the log's end.

// AppendAt appends a batch at the offset a.End, and fails if the log ends anywhere else. It implements
// storage.ConditionalAppender. Each attempt to send the batch checks the log end offset again.
//
// The partition must have the batch format. There a message holds its planned offset, and readers skip it if it lands
// elsewhere, so a write that slips in after the check cannot move the batch to another offset.
func (w *Writer) AppendAt(ctx context.Context, a storage.ConditionalAppend) error {
	if !w.Format.IsBatchFormat() {
		return fmt.Errorf("%w: a conditional append needs the batch format", errors.ErrUnsupported)
	}
	// appendAll creates one pending batch, lets the function queue it, and waits for its result.
	results := appendAll(ctx, 1, func(b *pendingBatch) error {
		b.expectedEnd = &a.End
		return w.enqueue(ctx, b, &backend.Append{Batch: a.Batch})
	})
	return results[0].Err
}
