package partition

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"sort"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/batchcache"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/base"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/format"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/backend/internal/compaction"
	"github.com/iggykafka/gateway/core/record"
)

// maxBatchAge is the longest time between the appends of two records in one batch of a base.
const maxBatchAge = 5 * time.Second

// copier does the copy of a rewrite (see rewriter.go): it writes the batches that consumers get into a new base. It
// builds them as a fetch does, but does not use the cache, which would displace the consumers' batches.
type copier struct {
	p        *Partition
	state    *cleaner.State
	to       *base.Writer
	throttle *compaction.Throttle

	outcome func(b record.Batch, transactional bool) compaction.Outcome
	next    int64 // the offset after the last copied batch
	counted int64 // the copied records before state.Clean(), which must be as many as compaction has kept
}

// run copies the old base, and then the log up to the cut.
func (c *copier) run(ctx context.Context, cut int64) error {
	old := c.state.Base()
	c.outcome = outcomes(c.p.txns.Stable())
	if c.state.Start() < old.Cut {
		view, err := c.p.bases.View(ctx, c.state)
		if err != nil {
			return err
		}
		var failure error
		err = view.Each(ctx, c.state.Start(), func(e base.Entry) bool {
			failure = cmp.Or(c.add(ctx, e), c.throttle.Spend(ctx, int64(len(e.Bytes))))
			return failure == nil
		})
		if err = cmp.Or(err, failure); err != nil {
			return err
		}
	}
	if err := c.copyLog(ctx, max(c.state.Start(), old.Cut), cut); err != nil {
		return err
	}
	if c.counted != c.state.Kept() {
		return fmt.Errorf("%w: %d instead of %d", cleaner.ErrMiscounted, c.counted, c.state.Kept())
	}
	return nil
}

// copyLog copies the log's visible records from offset at up to cut.
func (c *copier) copyLog(ctx context.Context, at, cut int64) error {
	f := c.p.format
	c.p.bounds.Sizes.Seed(ctx)
	for at < cut {
		// Skipping hidden offsets can take a search, which costs more than reading one more response. So they are
		// skipped only if they fill more than a response, or if Iggy has deleted them.
		count := max(1, min(int64(bounds.ScanBytes/f.OffsetSize()), bounds.ScanMessages*int64(c.p.OffsetsPerMessage())))
		visible := c.state.NextVisible(at)
		if visible-at > count || at < c.p.bounds.Snapshot().Head.Offset {
			at = visible
			if at >= cut {
				break
			}
		}
		response, next, err := f.Fetch(ctx, at, cut, int(count))
		if err == nil && next <= at {
			err = fmt.Errorf("%w: the records from offset %d on cannot be read yet", backend.ErrUnavailable, at)
		}
		if err == nil {
			err = cmp.Or(c.throttle.Spend(ctx, bounds.ResponseSize(response.Messages)), c.copyResponse(ctx, response))
		}
		if err != nil {
			return err
		}
		at = next
	}
	return nil
}

// copyResponse copies the messages of a response in groups that were appended within maxBatchAge. A batch of a base
// expires with its last record, so it must not combine old records with much newer ones.
func (c *copier) copyResponse(ctx context.Context, response driver.Polled) error {
	defer response.Release()
	for rest := response.Messages; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].Header.Timestamp <= rest[0].Header.Timestamp+uint64(maxBatchAge/time.Microsecond) {
			n++
		}
		if err := c.copyMessages(ctx, rest[:n]); err != nil {
			return err
		}
		rest = rest[n:]
	}
	return nil
}

// copyMessages builds batches from messages, and adds each with the append time of its last message.
func (c *copier) copyMessages(ctx context.Context, messages []message.Message) error {
	type appended struct{ offset, ms int64 }
	times := make([]appended, len(messages))
	for i := range messages {
		first, _, _ := c.p.format.Offsets(&messages[i])
		times[i] = appended{first, c.p.env.cfg.Clock.LocalMs(messages[i].Header.Timestamp)}
	}
	batches, err := c.p.format.Build(ctx, messages, format.Want{
		From: times[0].offset, Room: math.MaxInt32, History: c.p.bounds.History.Get(),
		View: batchcache.View{Compacted: c.state, LogAppendTime: c.p.LogAppendTime()},
	})
	// retained removes the records before the log start offset.
	retained := format.Filter{Memory: c.p.bases.Memory, From: c.state.Start(), Until: math.MaxInt64}
	for _, built := range batches {
		firstAfter := sort.Search(len(times), func(i int) bool { return times[i].offset > built.LastOffset() })
		e := base.Entry{Appended: times[firstAfter-1].ms}
		if err == nil {
			e.Batch, err = retained.Apply(ctx, built.Batch)
		}
		if err == nil && e.Count > 0 {
			err = c.add(ctx, e)
		}
		built.Buffer.Release()
	}
	return err
}

// add checks a batch, counts its records, and adds it to the base. A base stores no producer IDs and no markers, so it
// can take only batches that are committed, or are not part of a transaction.
func (c *copier) add(ctx context.Context, e base.Entry) error {
	if e.BaseOffset < c.next || !e.ValidCRC() || c.outcome(e.Batch, e.Transactional()) != compaction.Committed {
		return fmt.Errorf("%w: the batch at offset %d is out of order, corrupt or not committed", cleaner.ErrMiscounted, e.BaseOffset)
	}
	switch clean := c.state.Clean(); {
	case e.LastOffset() < clean:
		c.counted += int64(e.Count)
	case e.BaseOffset < clean:
		err := e.Read(ctx, math.MaxInt32, func(r *record.Record) error {
			if e.BaseOffset+int64(r.OffsetDelta) < clean {
				c.counted++
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	c.next = e.LastOffset() + 1
	return c.to.Add(ctx, e)
}
