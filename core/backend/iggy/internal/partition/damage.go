package partition

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/loss"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/recovery"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/rewrite"
)

// This file is what an operator sees and decides when a partition has lost records, or has a
// pending hole (see bounds.Holes).

// Refused returns the number of partitions that have lost records, or that take no writes because
// their end or their transactions lie in a hole.
func (l *Logs) Refused() (n int64) {
	for p := range l.all() {
		s := p.bounds.Snapshot()
		stopped := len(p.hidden.Holes.Pending()) > 0 && (!s.Known() || s.Tail.Position < s.End || p.txns.Lags())
		if stopped || s.Loss != nil || p.bounds.Lineage().Lost || p.baseChecker.refusal.Load() != nil {
			n++
		}
	}
	return n
}

// Damaged returns the number of partitions that have a pending hole.
func (l *Logs) Damaged() int64 { return int64(len(l.DamagedIDs())) }

// DamagedIDs returns those partitions.
func (l *Logs) DamagedIDs() (ids []backend.Partition) {
	for p := range l.all() {
		if len(p.hidden.Holes.Pending()) > 0 {
			ids = append(ids, p.ID)
		}
	}
	return ids
}

// PendingLoss implements backend.LossRecovery.
func (l *Logs) PendingLoss(ctx context.Context, id backend.Partition) (backend.Loss, error) {
	known, base := l.rereadBase(ctx, id)
	p, err := l.Get(ctx, id)
	if err == nil {
		_, err = p.Bounds(ctx)
	}
	if refused, ok := errors.AsType[recovery.LossError](err); ok {
		if base.Exists() {
			refused.Loss = known.loss.AfterPadding(ctx, refused.Loss)
		}
		return withBase(refused.Loss, base), nil
	}
	if err == nil {
		if loss, err := p.baseChecker.damage(ctx); err != nil || !loss.Empty() {
			return loss, err
		}
	}
	return l.withFirstHole(ctx, id, err, func(*Partition, bounds.Hole) error { return nil })
}

// AcceptLoss implements backend.LossRecovery. It polls the log, so records that have come back
// since the loss was seen are kept.
func (l *Logs) AcceptLoss(ctx context.Context, id backend.Partition, principal string) (backend.Loss, error) {
	_, base := l.rereadBase(ctx, id)
	consenting, accepted := recovery.WithConsent(ctx, id, principal)
	p, err := l.Get(consenting, id) // the poll for a first fence may already use the consent
	if err == nil {
		_, err = p.log.Probe(consenting)
	}
	if err == nil {
		err = p.format.Refresh(consenting) // only the offsets may show the loss
	}
	if err == nil && accepted.Empty() {
		_, err = p.baseChecker.damage(consenting)
	}
	if !accepted.Empty() { // the consent is used up
		if err != nil && !stored.AtHole(err) {
			return backend.Loss{}, err
		}
		return withBase(*accepted, base), nil
	}
	return l.withFirstHole(ctx, id, err, func(p *Partition, h bounds.Hole) error {
		_, err := p.loss.Accept(ctx, loss.OfHole(h), principal)
		return err
	})
}

// rereadBase returns a partition and its base, if any. If Iggy no longer has that, the partition's next use
// finds out, although no consumer has asked for those records.
func (l *Logs) rereadBase(ctx context.Context, id backend.Partition) (p *Partition, b rewrite.Base) {
	if p = l.find(id); p != nil {
		b = p.hidden.Compacted.Load().Base()
	}
	if b.Exists() {
		_, _ = p.bases.Describe(ctx, b.Name)
	}
	return p, b
}

// withBase adds what the loss of a log's end means for the records of its base.
func withBase(loss backend.Loss, b rewrite.Base) backend.Loss {
	switch {
	case !b.Exists() || loss.Unreadable:
	case loss.From < b.Cut:
		loss.Note = fmt.Sprintf("a key whose latest record is lost and was before offset %d has no value any more, because compaction has erased its earlier ones", b.Cut)
	default:
		loss.Note = fmt.Sprintf("the compacted records before offset %d stay, even after a purge (to remove them, delete the topic)", b.Cut)
	}
	return loss
}

// withFirstHole measures the first pending hole of a partition, calls do, and returns its loss. used
// is the result of the caller's use of the partition, and also that of a partition without a hole.
func (l *Logs) withFirstHole(ctx context.Context, id backend.Partition, used error, do func(*Partition, bounds.Hole) error) (backend.Loss, error) {
	p := l.find(id)
	if p == nil || used != nil && !errors.Is(used, driver.ErrFailedRead) {
		return backend.Loss{}, cmp.Or(used, backend.ErrNotLeader)
	}
	if err := p.checking.Lock(ctx); err != nil {
		return backend.Loss{}, err
	}
	defer p.checking.Unlock()
	if err := p.checkHoles(ctx, true); err != nil {
		return backend.Loss{}, err
	}
	hole, found := p.hidden.Holes.First(func(h bounds.Hole) bool { return !h.Accepted && h.To > 0 })
	if !found {
		return backend.Loss{}, used
	}
	if err := do(p, hole); err != nil {
		return backend.Loss{}, err
	}
	return loss.OfHole(hole).Loss, nil
}

// checkAllHoles is checkHoles for the partitions that have any. After an error, the next call tries again.
func (l *Logs) checkAllHoles(ctx context.Context) {
	for p := range l.all() {
		if len(p.hidden.Holes.Pending()) > 0 && p.Maintainable() && p.checking.TryLock() {
			ctx, cancel := context.WithTimeout(ctx, l.env.cfg.RequestTimeout)
			_ = p.checkHoles(ctx, false)
			p.checking.Unlock()
			cancel()
		}
	}
}

// checkHoles forgets the pending holes that have become readable, and reports the offsets of the
// others. Unless thorough is true, a hole is measured again only if one of its ends is readable.
// p.checking is held.
func (p *Partition) checkHoles(ctx context.Context, thorough bool) error {
	if err := p.followLog(ctx); err != nil && !errors.Is(err, driver.ErrFailedRead) {
		return err
	}
	poll := stored.PollFunc(p.log.Poll)
	for _, known := range p.hidden.Holes.Pending() {
		firstFails, err := poll.Fails(ctx, known.First)
		lastFails := firstFails
		if err == nil && firstFails {
			lastFails, err = poll.Fails(ctx, known.Next-1)
		}
		if err != nil {
			return err
		}
		h := known
		if thorough || !lastFails {
			if p.hidden.Holes.Remove(func(other bounds.Hole) bool { return other == known }); !firstFails {
				continue
			}
			if h, err = p.log.HoleAt(ctx, poll, known.First); err != nil {
				return err
			}
		}
		if h, err = p.numberHole(ctx, h); err != nil {
			return err
		}
		if p.hidden.Holes.Put(h); h != known {
			p.Log.Warn("consumers wait before records that Iggy cannot read; repair its disk, or give the records up with `kafka-gateway topics accept-loss`",
				zap.String("offsets", h.Offsets()))
		}
	}
	return nil
}

// numberHole returns a hole with its offsets.
func (p *Partition) numberHole(ctx context.Context, h bounds.Hole) (_ bounds.Hole, err error) {
	if h.From, err = p.format.OffsetAt(ctx, h.First); err == nil {
		h.To, err = p.format.OffsetAt(ctx, h.Next)
	}
	if h.To = max(h.To, h.From+1); h.Next > p.bounds.Snapshot().Tail.Position {
		h.To = backend.UnknownEnd
	}
	return h, err
}
