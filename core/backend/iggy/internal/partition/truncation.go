package partition

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
)

// handleTruncation handles a log that ends below an offset that it has reached. It acts
// once, however many polls have seen that. Unless the truncation is accepted, it returns
// a backend.ErrStorage, which every use of the partition then gets.
func (p *Partition) handleTruncation(ctx context.Context, before pollStart, end int64) error {
	p.truncating.Lock()
	defer p.truncating.Unlock()
	if p.env.cfg.AcceptTruncation {
		if err := p.env.checkpointing.Acquire(ctx, 1); err != nil {
			return errors.Join(backend.ErrUnavailable, err)
		}
		defer p.env.checkpointing.Release(1)
	}
	if p.beginPoll().truncations != before.truncations {
		return errTruncatedMeanwhile
	}
	if p.deleted() { // the poll has reached a new topic of the same name
		return backend.ErrUnknownTopic
	}
	p.checkpoint.observe(before.floor)
	err := p.checkEnd(ctx, end)
	if err == nil {
		err = p.fenceReaders(ctx, end)
	}

	p.mu.Lock()
	changed := err == nil || p.loss == nil
	p.loss, p.lossAt = err, time.Now()
	if err == nil {
		p.end, p.floor, p.startAt, p.endAt = end, end, time.Time{}, time.Time{}
		p.checkpoint.rewind(end) // again, because another poll may have raised it
		p.truncations++
		p.txns.startOver()
		p.enterEpoch()
	}
	p.mu.Unlock()

	if changed {
		p.forgetRecords()
		p.invalidate()
	}
	if changed && err != nil {
		p.env.Log.Error("a partition is not served", zap.Error(err))
	}
	return err
}

// checkEnd compares the log end offset that Iggy reports with the known one. If it is
// lower, checkEnd either returns a backend.ErrStorage or accepts and stores it.
func (p *Partition) checkEnd(ctx context.Context, end int64) error {
	known := p.knownEnd()
	if end >= known {
		return nil
	}
	if !p.env.cfg.AcceptTruncation {
		return fmt.Errorf("%w: partition %d of topic %s ends at offset %d in Iggy but had reached %d: records were lost, or all had expired when Iggy restarted; "+
			"the gateway does not reuse their offsets; set iggy.accept_truncation to continue at %d, or, if all had expired, recreate the topic, because Iggy does not recover from that",
			backend.ErrStorage, p.id.Index, p.at.Name, end, known, end)
	}
	p.env.Log.Warn("a partition has lost records; their offsets are reused because iggy.accept_truncation is set",
		p.fields(zap.Int64("end", end), zap.Int64("had_reached", known))...)
	p.checkpoint.rewind(end)
	p.checkpoint.saved.Store(end)
	// Nothing that hides offsets may apply to the records that will get them.
	return p.env.Meta.Commit(ctx, slices.Concat(p.truncateTrimmed(end), p.truncateDiscarded(end), p.truncateCompacted(), p.truncateTransactions(),
		p.truncateFences(end), []journal.Change{p.endChange(end)}))
}
