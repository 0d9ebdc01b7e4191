package recovery

import (
	"context"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend"
)

// AfterPadding returns the loss that accepting a pending one would report, because padding limits it.
// In doubt, it returns the whole loss.
func (r *Loss) AfterPadding(ctx context.Context, loss backend.Loss) backend.Loss {
	cut := r.Hidden.Compacted.Load().Base().Cut
	if !r.pads() || loss.Unreadable || cut <= loss.From || cut-loss.From > 4<<20 {
		return loss
	}
	polled, err := r.Stored.Peek(ctx, iggcon.OffsetPollingStrategy(uint64(loss.From)), 1) // #nosec G115 -- not negative
	defer polled.Release()
	if err != nil || len(polled.Messages) > 0 {
		return loss
	}
	return backend.Loss{From: cut, To: max(loss.To, cut+1)}
}
