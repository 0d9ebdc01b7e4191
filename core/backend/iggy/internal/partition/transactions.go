package partition

import (
	"context"
	"errors"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/backend/internal/compaction"
	"github.com/iggykafka/gateway/core/record"
)

// WriteMarkers implements backend.Transactions. A marker is queued and sent like a batch.
func (l *Logs) WriteMarkers(ctx context.Context, markers []backend.Marker) []error {
	now := l.env.Now().UnixMilli()
	results := l.appendAll(ctx, len(markers), func(i int, b *pending) *backend.Append {
		m := markers[i]
		b.marker = &m
		return &backend.Append{Partition: m.Partition, Batch: record.Marker{
			ProducerID: m.ProducerID, ProducerEpoch: m.ProducerEpoch, CoordinatorEpoch: m.CoordinatorEpoch, Commit: m.Commit,
		}.Batch(now)}
	})
	errs := make([]error, len(results))
	for i := range results {
		errs[i] = results[i].Err
	}
	return errs
}

// followLog brings the index up to the known end of the log. It sends no request if the bounds
// are known and the index is current.
func (p *Partition) followLog(ctx context.Context) error {
	if !p.bounds.snapshot().known() {
		if _, err := p.Bounds(ctx); err != nil {
			return err
		}
	}
	return p.txns.catchUp(ctx, p.scanner)
}

// Stable implements backend.Transactions. Its bounds are those of the latest request.
func (p *Partition) Stable(ctx context.Context) (backend.Stable, error) {
	if err := p.followLog(ctx); err != nil {
		return backend.Stable{}, err
	}
	return p.txns.stable(), nil
}

// GuardAppend implements backend.Transactions.
func (p *Partition) GuardAppend(ctx context.Context, w backend.TransactionalWrite) (backend.Guard, error) {
	if err := p.followLog(ctx); err != nil {
		return backend.Guard{}, err
	}
	p.txns.mu.Lock()
	defer p.txns.mu.Unlock()
	return p.txns.index.Guard(w, p.env.Now().UnixMilli())
}

// TransactionalProducers implements backend.Transactions.
func (p *Partition) TransactionalProducers(ctx context.Context) ([]backend.TransactionalProducer, error) {
	if err := p.followLog(ctx); err != nil {
		return nil, err
	}
	p.txns.mu.Lock()
	defer p.txns.mu.Unlock()
	return p.txns.index.Describe(p.id, p.env.Now().UnixMilli(), p.env.cfg.ProducerExpiration.Milliseconds()), nil
}

// OpenTransactions implements backend.Transactions. It leaves out partitions that are not served.
func (l *Logs) OpenTransactions(ctx context.Context) (all []backend.TransactionalProducer, _ error) {
	for p := range l.all() {
		p.txns.mu.Lock()
		active := p.txns.active
		p.txns.mu.Unlock()
		if !active {
			continue
		}
		_, err := l.Get(ctx, p.id)
		if err == nil {
			err = p.followLog(ctx)
		}
		if isGone(err) || errors.Is(err, backend.ErrStorage) {
			continue
		} else if err != nil {
			return nil, err
		}
		p.txns.mu.Lock()
		all = append(all, p.txns.index.Open(p.id)...)
		p.txns.mu.Unlock()
	}
	return all, nil
}

// gapBeforeUndecided replaces batches that a read_committed consumer cannot use with the gap
// between offset and them. That consumer could otherwise not reach the last stable offset.
func (p *Partition) gapBeforeUndecided(batches []byte, offset int64) []byte {
	first, _, err := record.Parse(batches)
	if err != nil || first.BaseOffset <= offset || !first.Transactional() {
		return batches
	}
	if lastStable := p.txns.stable().LastStable; offset < lastStable && lastStable <= first.BaseOffset {
		return message.AppendGap(batches[:0], offset, lastStable-1)
	}
	return batches
}

// outcomes returns a function that tells compaction how the transactions of messages ended.
// The offsets of successive calls must ascend.
//
// A marker is removed like an aborted record. Consumers need it only to stop skipping its
// aborted records, and those are hidden in the same step.
func outcomes(stable backend.Stable) func(*message.Message) compaction.Outcome {
	find := stable.AbortFinder()
	return func(m *message.Message) compaction.Outcome {
		b, ok := message.Transactional(m)
		if !ok {
			return compaction.Committed
		}
		if b.BaseOffset >= stable.LastStable {
			return compaction.Undecided
		}
		if _, aborted := find(b.ProducerID, b.BaseOffset); aborted || b.Control() {
			return compaction.Aborted
		}
		return compaction.Committed
	}
}
