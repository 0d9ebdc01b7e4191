package partition

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/backend/internal/compaction"
	"github.com/iggykafka/gateway/core/backend/internal/txnindex"
	"github.com/iggykafka/gateway/core/record"
)

// The log is the truth about transactions, and the index follows it. The writer applies what
// it has stored. Whatever else appears in the log is read and applied: the tail after a
// restart, sends of unknown outcome, and messages of native clients. The last stable offset
// never passes what the index covers.
//
// Only an active partition does any of this. A partition becomes active, in the journal,
// before a transactional send, and stays so while transactions continue. A transaction
// itself therefore writes nothing to the journal. See txncheckpoint.go.

// transactions is the transactional state of a partition. Partition.mu guards it.
type transactions struct {
	index txnindex.Index
	// active is false if the log has no transactional message at or after covered.
	active bool
	// covered is the offset before which the index has applied the log.
	covered int64
	// sending is true while the writer has a request in flight, which it will apply itself.
	sending bool
	usedAt  time.Time // of the last transactional send, or of the start
	// compacted is the compaction state by which the index was last shrunk.
	compacted *cleaner.State
	saved     txnProgress
}

// stable returns the decided part of a log with these bounds.
func (t *transactions) stable(bounds backend.Bounds) backend.Stable {
	s := t.index.Stable(bounds)
	if t.active {
		s.LastStable = max(min(s.LastStable, t.covered), bounds.Start)
	}
	return s
}

// cachedStable is Stable without a request.
func (p *Partition) cachedStable() backend.Stable {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.txns.stable(p.visible())
}

// followLog brings the index up to the known end of the log. It sends no request if the bounds
// are known and the index is current.
func (p *Partition) followLog(ctx context.Context) error {
	p.mu.Lock()
	known := !p.startAt.IsZero() && !p.endAt.IsZero() && p.loss == nil
	p.mu.Unlock()
	if !known {
		if _, err := p.Bounds(ctx); err != nil {
			return err
		}
	}
	return p.catchUp(ctx)
}

// unapplied returns the offsets that catchUp has to read.
func (p *Partition) unapplied() (from, to int64, truncations int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.txns.active || p.txns.sending {
		return 0, 0, p.truncations
	}
	return p.txns.covered, p.visible().End, p.truncations
}

// catchUp reads and applies what the index lacks. It keeps its progress after an error.
func (p *Partition) catchUp(ctx context.Context) error {
	if from, to, _ := p.unapplied(); from >= to {
		return nil
	}
	select {
	case p.following <- struct{}{}:
		defer func() { <-p.following }()
	case <-ctx.Done():
		return ctx.Err()
	}
	from, to, truncations := p.unapplied()
	if from >= to {
		return nil
	}
	// cover applies b, if it is not nil, and moves on to the offset next.
	cover := func(next int64, b *record.Batch, storedAt int64) bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		if t := &p.txns; p.truncations == truncations && next > t.covered {
			if t.covered = next; b != nil {
				t.index.Apply(b, storedAt)
			}
		}
		return p.truncations == truncations
	}
	defer p.watchers.Wake()
	err := p.scanToTornTail(ctx, max(from, p.stored().Start), to, func(m *message.Message) bool {
		if b, ok := message.Transactional(m); ok {
			return cover(b.BaseOffset+1, &b, int64(m.Header.Timestamp/1000))
		}
		return cover(offsetOf(m)+1, nil, 0)
	})
	// A torn tail may become readable and hold a transaction, so the index stays before it.
	if tail, torn := errors.AsType[tornTail](err); torn {
		to, err = tail.offsets.First, nil
	}
	if err == nil && !cover(to, nil, 0) {
		err = fmt.Errorf("%w: %w", backend.ErrUnavailable, errTruncatedMeanwhile)
	}
	return err
}

// Stable implements backend.Transactions. Its bounds are those of the latest request.
func (p *Partition) Stable(ctx context.Context) (backend.Stable, error) {
	if err := p.followLog(ctx); err != nil {
		return backend.Stable{}, err
	}
	return p.cachedStable(), nil
}

// GuardAppend implements backend.Transactions.
func (p *Partition) GuardAppend(ctx context.Context, w backend.TransactionalWrite) (backend.Guard, error) {
	if err := p.followLog(ctx); err != nil {
		return backend.Guard{}, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.txns.index.Guard(w, p.env.Now().UnixMilli())
}

// TransactionalProducers implements backend.Transactions.
func (p *Partition) TransactionalProducers(ctx context.Context) ([]backend.TransactionalProducer, error) {
	if err := p.followLog(ctx); err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.txns.index.Describe(p.id, p.env.Now().UnixMilli(), p.env.cfg.ProducerExpiration.Milliseconds()), nil
}

// OpenTransactions implements backend.Transactions. It leaves out partitions that are not served.
func (l *Logs) OpenTransactions(ctx context.Context) (all []backend.TransactionalProducer, _ error) {
	for p := range l.all() {
		p.mu.Lock()
		active := p.txns.active
		p.mu.Unlock()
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
		p.mu.Lock()
		all = append(all, p.txns.index.Open(p.id)...)
		p.mu.Unlock()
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
	if lastStable := p.cachedStable().LastStable; offset < lastStable && lastStable <= first.BaseOffset {
		return message.AppendGap(batches[:0], offset, lastStable-1)
	}
	return batches
}

// outcomes returns a function that tells compaction how the transactions of messages ended.
// The offsets of successive calls must ascend.
//
// A marker is removed like an aborted record. Consumers need it only to stop skipping its
// aborted records, and those are hidden in the same step.
func (p *Partition) outcomes() func(*message.Message) compaction.Outcome {
	stable := p.cachedStable()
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
