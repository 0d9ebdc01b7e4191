package measured

import (
	"context"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/filerange/rangelog"
)

// RangeReader is for the gateway's Fetch handler. A range is measured as a Read.
func (b *Backend) RangeReader(self backend.Logs) rangelog.Reader {
	read := rangelog.Of(b.Backend)
	if own, _ := self.(*Backend); own != b || read == nil {
		return nil
	}
	return func(ctx context.Context, p backend.Partition, offset int64, maxBytes int) (rangelog.Batches, bool) {
		ctx, c := b.begin(ctx, b.ops.read)
		batches, ok := read(ctx, p, offset, maxBytes)
		if !ok {
			return batches, false // an unfinished span is never exported
		}
		c.end(nil)
		b.traffic.recordsOut.Add(float64(batches.Records))
		b.traffic.bytesOut.Add(float64(batches.Size()))
		return batches, true
	}
}
