package partition

import (
	"context"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logstart"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/rewrite"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// This file decides whether messages before the known start of a log are deleted ones that the repair of Iggy 0.10.0
// has linked back, or lost ones that have to be served again. See stored/v010_returned.go.

// returnedSegments implements stored.Deletions.
type returnedSegments struct {
	*auditor
	log *stored.Log
}

// DeletedBefore keeps the highest start that the audit has seen, if the topic has limits and no loss before it is
// reported. A single server's start thus stays even if the limits have been raised since the deletion.
//
// On a cluster, another node may have records whose loss has passed for retention. So there, the start stays only if
// the messages before it have expired.
func (r returnedSegments) DeletedBefore(ctx context.Context, firstStored message.Position) (message.Position, error) {
	audit := r.audits.Get()
	if audit.Limits == (logstart.Limits{}) { // Iggy deletes nothing, so a damaged index may have hidden the messages
		return firstStored, nil
	}
	start := audit.Position
	if s := r.bounds.Snapshot(); !s.StartAt.IsZero() {
		start = max(start, s.Start)
	}
	// In a rewritten partition, the base decides where the log starts, and package loss what is missing.
	if !r.env.caps.SegmentsReturn || start <= firstStored || r.hidden.Base() != (rewrite.Base{}) || r.status().Missing.Any() {
		return firstStored, nil
	}
	if !r.env.caps.StaleReads {
		return start, nil
	}
	if expired, err := r.expired(ctx, start-1); !expired {
		return firstStored, err
	}
	return start, nil
}

// expired reports whether the log has a message at a position that is older than the topic's retention.ms.
func (r returnedSegments) expired(ctx context.Context, at message.Position) (bool, error) {
	t := r.who.Topic()
	if t == nil || catalog.RetentionMs(t.Retention) < 0 {
		return false, nil
	}
	polled, err := r.log.PollAt(ctx, at, 1)
	defer polled.Release()
	if err != nil && !stored.Failed(err) {
		return false, err
	}
	return len(polled.Messages) > 0 && r.hasExpired(ctx, t, polled.Messages[0].Header.Timestamp), nil
}
