package vsr

import (
	"context"
	"math"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
)

// awaitReplaced waits until polls of the new partitions from first to end-1 show no messages
// of a deleted topic. The server reuses topic ids and replaces the old partitions in the
// background. Until then it serves polls from them, but it refuses writes. A write that it
// rejects as invalid therefore shows that the new partition is in place.
func (d server09) awaitReplaced(ctx context.Context, t driver.Topic, first, end uint32) error {
	for id := first; id < end; id++ {
		p := partition{t, id}
		polled, err := d.poll(ctx, p, iggcon.OffsetPollingStrategy(0), 1)
		if err == nil && (len(polled.Messages) > 0 || polled.Current > 0) {
			invalid := codec.StoreConsumerOffset(barrierConsumer, t.Stream, t.Name, id, math.MaxUint64)
			_, err = d.exchange(ctx, p, d.barrierRequest(p, invalid))
		}
		if err != nil && driver.Code(err) != ierror.InvalidOffsetCode && !isMissingPartition(err) {
			return err
		}
	}
	return nil
}
