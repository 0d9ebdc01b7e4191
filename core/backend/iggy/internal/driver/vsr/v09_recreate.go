package vsr

import (
	"context"
	"errors"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// awaitReplaced waits until polls of the new partitions from first to end-1 show no messages
// of a deleted topic. The server reuses topic ids and replaces the old partitions in the
// background. Until then it serves polls from them.
func (d server09) awaitReplaced(ctx context.Context, t driver.Topic, first, end uint32) error {
	return d.prober.each(ctx, first, end, func(ctx context.Context, id uint32) error {
		p := partition{t, id}
		polled, err := d.poll(ctx, p, iggcon.OffsetPollingStrategy(0), 1)
		// A new partition is empty, so these may be the old one's messages. awaitWritable returns once the server has
		// built the new partition (see v09_leftovers.go).
		if err == nil && (len(polled.Messages) > 0 || polled.Current > 0) {
			err = d.awaitWritable(ctx, p, 0)
		}
		if isMissingPartition(err) || errors.Is(err, errOffsetStored) {
			return nil
		}
		return err
	})
}
