package writer

import (
	"context"
	"errors"
	"fmt"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/storage"
)

// AppendAt is a storage.ConditionalAppender. Each attempt checks the log end offset again. The batch
// format is needed because its messages count only at the offset for which they were planned.
func (w *Writer) AppendAt(ctx context.Context, a storage.ConditionalAppend) error {
	if !w.Format.Conditional() {
		return fmt.Errorf("%w: a conditional append needs the batch format", errors.ErrUnsupported)
	}
	results := appendAll(ctx, 1, func(b *pending) error {
		b.expectedEnd = &a.End
		return w.enqueue(ctx, b, &backend.Append{Batch: a.Batch})
	})
	return results[0].Err
}
