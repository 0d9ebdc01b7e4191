package partition

import (
	"context"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/rewrite"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// A stored measurement is true as long as the log has the same first position, and the same messages up
// to the measured end. The append time of the last of them shows that, whatever losses were accepted
// meanwhile, and by whichever release.

func (w *rewriter) Remember(ctx context.Context, m cleaner.Measured) (cleaner.Measured, error) {
	appended, err := w.lastAppended(ctx, m.Sample.End)
	if err != nil {
		return m, err
	}
	if appended == 0 || w.p.bounds.TruncationCount() != m.Truncations {
		return m, cleaner.ErrStale
	}
	err = w.p.Journal.ChangeCleanup(ctx, w.p.ID, func(c *metastore.Cleanup) {
		if !w.p.Deleted() {
			c.Measured = metastore.Measured{First: m.Sample.First, End: m.Sample.End, Count: m.Sample.Count, Offset: m.End, Rolled: m.Rolled, Appended: appended}
		}
	})
	if err == nil {
		m.Appended = w.p.env.cfg.Clock.LocalMs(appended)
	}
	return m, err
}

func (w *rewriter) Recall(ctx context.Context) (*cleaner.Measured, error) {
	truncations, stored := w.p.bounds.TruncationCount(), w.p.Cleanup().Measured
	if stored.Appended == 0 || stored.First != w.p.bounds.Positions().Start {
		return nil, nil
	}
	if appended, err := w.lastAppended(ctx, stored.End); err != nil || appended != stored.Appended {
		return nil, err
	}
	m := w.measured(cleaner.Sample{First: stored.First, End: stored.End, Count: stored.Count}, stored.Offset, truncations)
	m.Rolled, m.Appended = stored.Rolled, w.p.env.cfg.Clock.LocalMs(stored.Appended)
	return &m, nil
}

// measured interprets a sample of a log that ended at an offset.
func (w *rewriter) measured(sample cleaner.Sample, end int64, truncations int) cleaner.Measured {
	m := cleaner.Measured{Segments: rewrite.Segments{Sealed: int64(sample.Count), End: end}, Sample: sample, Truncations: truncations}
	if !w.p.format.IsBatchFormat() && m.Sealed > 0 { // see Delete
		m.Sealed, m.Kept = m.Sealed-1, true
	}
	return m
}

// lastAppended returns the server's time of the message before a position, or 0 if the log lacks it.
func (w *rewriter) lastAppended(ctx context.Context, end message.Position) (uint64, error) {
	polled, err := w.p.log.Peek(ctx, iggcon.OffsetPollingStrategy(uint64(max(end-1, 0))), 1) // #nosec G115 -- not negative
	defer polled.Release()
	if err != nil || len(polled.Messages) == 0 || message.PositionOf(&polled.Messages[0]) != end-1 {
		return 0, err
	}
	return polled.Messages[0].Header.Timestamp, nil
}
