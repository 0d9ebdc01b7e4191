package fetch

import (
	"cmp"
	"context"
	"errors"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record"
)

// maxSplitBytes limits the decompressed size of a batch that is split.
const maxSplitBytes = 64 << 20

var errNoMemory = errors.New("the memory budget is exhausted")

// split builds a smaller batch from a batch that is too large for the client's fetch quota. The new
// batch has the records from offset on, up to about limit bytes, and at least one record. split
// returns the original batch if decoding fails, or if the memory budget cannot cover the decoding.
func split(ctx context.Context, memory handler.ElasticMemory, batch []byte, offset int64, limit int) []byte {
	b, _, err := record.Parse(batch)
	if err != nil {
		return batch
	}
	var reserved int64
	// Shorten makes the new batch end at the offset of its last record, not where the original ends.
	// The rewriter reports the total memory that it needs so far, so reserve only the increase.
	rewriter := record.Rewriter{Limit: maxSplitBytes, Shorten: true, Reserve: func(total int64) error {
		if total > reserved {
			if ok, err := memory.TryReserve(ctx, total-reserved); !ok {
				return cmp.Or(err, errNoMemory)
			}
			reserved = total
		}
		return nil
	}}
	size := 0
	part, err := rewriter.Rewrite(ctx, b, func(r *record.Record) (record.Edit, error) {
		if b.BaseOffset+int64(r.OffsetDelta) < offset {
			return record.Removed, nil
		}
		isFirstKept := size == 0
		size += record.RecordSize(r)
		if !isFirstKept && size > limit {
			return record.Removed, nil
		}
		return record.Unchanged, nil
	})
	if err != nil || part == nil {
		return batch
	}
	return part
}
