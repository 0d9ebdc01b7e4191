package fetch

import (
	"context"

	"github.com/iggykafka/gateway/internal/requests"
)

// This file handles a batch that is too large for the client's fetch quota. The quota's "burst", fs.call.MaxBytes, is
// the most that an idle client can fetch at once without being throttled. A response that exceeds the quota is
// replaced with an empty one, so a batch above the burst could be withheld on every retry.

const (
	// maxBursts is the most that a quota ever lets through at once, as a multiple of its burst. With n windows
	// (quotas.windows), the burst is the allowance for n-1 windows, but a busy client's usage is measured over up to
	// n+1. The ratio is 12/10 for the default of 11 windows, and 3/1 for the minimum of 2.
	maxBursts = 3
	// maxPassedOver limits how many partitions a request reads and then leaves out, because their next record exceeds
	// the quota.
	maxPassedOver = 8
)

// fitToQuota is called if the first batch of a response exceeds the response's size limit. It returns the bytes to
// send for that batch, or nil to leave the partition out.
//
// A batch that exceeds the burst is cut down to about half of the burst, but keeps at least one record. That record
// alone may be so large that the quota never lets it through. It would then block the partitions after it, so it is
// left out if one of those has records. Otherwise it stays, and the client is throttled.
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
	return size/maxBursts < fs.call.MaxBytes() || wrapped(&fs.call) || requests.Filtered(ctx)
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
