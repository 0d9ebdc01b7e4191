package stored

import (
	"cmp"
	"context"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
)

// expiryMargin allows for an error in the estimate of the server's time.
const expiryMargin = time.Minute

// keepsFirst reports whether retention cannot have deleted the message at position 0. Nothing else tells
// a log that has lost its only message from one whose only message has expired: both look like a new log.
func (l *Log) keepsFirst(ctx context.Context, first bounds.Landmark) bool {
	t := l.Partition.Topic()
	switch {
	case t == nil, t.Retention.MaxSize != driver.Unlimited:
		return false
	case l.Hidden.Trimmed.Load() > 0, l.Bounds.Stored().Start > 0: // the limits may have been lower
		return false
	case t.Retention == driver.KeepAll:
		return true
	}
	now := l.Clock.Before(ctx, time.Now().Add(expiryMargin))
	return now > 0 && now-min(now, cmp.Or(first.Appended, t.CreatedAt())) < uint64(t.Retention.Expiry)
}

// Peek is Poll for the handling of a loss. The response does not affect the bounds.
func (l *Log) Peek(ctx context.Context, from iggcon.PollingStrategy, count uint32) (driver.Polled, error) {
	polled, err := l.send(ctx, from, count)
	return polled, l.PollError(err)
}

// landmarks returns the first and the last message of a response, if it has any.
func landmarks(polled driver.Polled) (first, last bounds.Landmark) {
	if n := len(polled.Messages); n > 0 {
		return bounds.LandmarkOf(&polled.Messages[0]), bounds.LandmarkOf(&polled.Messages[n-1])
	}
	return first, last
}
