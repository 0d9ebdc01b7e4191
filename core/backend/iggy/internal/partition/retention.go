package partition

import (
	"context"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/retention"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// ForRetention returns the partition as one round of retention uses it.
func (p *Partition) ForRetention() retention.Log { return &retentionLog{appendTimes: appendTimes{p}} }

type retentionLog struct {
	appendTimes
	truncations int // when Bounds was called
}

func (l *retentionLog) Bounds(ctx context.Context) (backend.Bounds, error) {
	l.truncations = l.p.bounds.truncationCount()
	return l.p.Bounds(ctx)
}

func (l *retentionLog) Scan(ctx context.Context, from, to int64, visit func(retention.Message) bool) error {
	return l.p.scanner.Scan(ctx, max(from, l.p.bounds.stored().Start), to, func(m *message.Message) bool {
		return visit(retention.Message{Offset: offsetOf(m), Size: int64(len(m.Payload) + len(m.UserHeaders) + minMessageHeader)})
	})
}

func (l *retentionLog) DeleteBefore(ctx context.Context, offset int64) error {
	if l.p.bounds.truncationCount() != l.truncations {
		return errTruncatedMeanwhile
	}
	_, err := l.p.DeleteRecords(ctx, offset)
	return err
}

// appendTimes looks up when the server stored messages, in ms since the epoch.
type appendTimes struct{ p *Partition }

func (a appendTimes) FirstAppended(ctx context.Context, from, to int64) (ms int64, found bool, err error) {
	m, err := a.p.scanner.firstMessage(ctx, max(from, a.p.bounds.stored().Start), to)
	if m == nil {
		return 0, false, err
	}
	return int64(m.Header.Timestamp / 1000), true, nil
}

func (a appendTimes) AppendedSince(ctx context.Context, ms int64) (int64, error) {
	b := a.p.CachedBounds()
	b.Start = min(max(b.Start, a.p.bounds.stored().Start), b.End)
	return a.p.AppendedSince(ctx, b, ms)
}
