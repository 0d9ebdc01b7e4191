package fetch

import (
	"context"

	"github.com/iggykafka/gateway/internal/requests"
)

// This file handles a batch that is larger than the burst of the client's quota, fs.call.MaxBytes.
// A response with such a batch could be throttled to an empty one on every retry.

const (
	// maxBursts is the most that a quota ever lets through at once, as a multiple of its burst. The
	// burst is the allowance for one window less than quotas.windows, but a busy client's usage is
	// measured over up to one window more. That is 1.2 bursts by default, and 3 with two windows.
	maxBursts = 3
	// maxPassedOver limits how many records a request reads in vain because they exceed the quota.
	maxPassedOver = 8
)

// fitToQuota returns what the response holds of its first batch, which exceeds the size limit.
//
// It cuts a batch that exceeds the burst down to about half of that. If even one record can never
// be delivered, it is left out in favor of the partitions after it, which it would block. Without
// such a partition it stays, and the client is throttled.
func (fs *fetchState) fitToQuota(ctx context.Context, s *space, e *entry, batch []byte) []byte {
	burst := fs.call.MaxBytes()
	if len(batch) <= burst {
		return batch
	}
	// If the batch is compacted, the part that split keeps may have no records, so check for a gap
	// again.
	batch = fs.markGap(ctx, s, e, split(ctx, s.memory, batch, e.requested.FetchOffset, burst/2))
	e.exceedsQuota = len(batch) > burst
	if fs.mayBeDelivered(ctx, len(batch)) || s.passedOver == maxPassedOver || !fs.hasRecordsAfter(e) {
		return batch
	}
	s.passedOver++
	e.aborted = nil
	return nil
}

// mayBeDelivered reports whether the quota could ever let a batch of that size through. The quota
// sees the response only after filters and wrappers, which may shrink or drop its records.
func (fs *fetchState) mayBeDelivered(ctx context.Context, size int) bool {
	return size/maxBursts < fs.call.MaxBytes() || fs.call.Wrapped || requests.Filtered(ctx)
}

// hasRecordsAfter reports whether a partition that is read after e has records for the client.
func (fs *fetchState) hasRecordsAfter(e *entry) bool {
	for i := len(fs.entries) - 1; &fs.entries[i] != e; i-- {
		if later := &fs.entries[i]; later.code == 0 && later.available > 0 {
			return true
		}
	}
	return false
}
