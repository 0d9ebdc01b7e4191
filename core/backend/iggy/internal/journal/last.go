package journal

import (
	"context"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/clock"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// LastWrite returns the times of the last record in a stream's journal, or the zero value if there
// is none. Like Read, it can run beside the owner, and is for the gateway's own use.
func LastWrite(ctx context.Context, server driver.Storage, stream string) (clock.Write, error) {
	found, err := generations(ctx, server, stream)
	if err != nil && !driver.IsMissing(err) {
		return clock.Write{}, err
	}
	for _, g := range found {
		p, err := server.Poll(ctx, driver.Topic{Stream: stream, Name: topicName(g.number)}, 0, iggcon.LastPollingStrategy(), 1)
		if err != nil {
			return clock.Write{}, err
		}
		if len(p.Messages) > 0 {
			h := &p.Messages[0].Header
			return clock.Write{Sent: time.UnixMicro(int64(h.OriginTimestamp)), Appended: time.UnixMicro(int64(h.Timestamp))}, nil
		}
	}
	return clock.Write{}, nil
}
