package partition

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/loss"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/recovery"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
)

// This file lets an operator see and accept the losses of a partition (`topics accept-loss`). A partition can have
// several, which are presented one at a time, in this order:
//
//   - A loss for which the whole partition is refused, such as a truncation.
//   - A page of its base that cannot be read.
//   - A pending hole: messages of its log that cannot be read (see bounds.Holes).
//   - Missing records at the start of its log (see audit.go).

// Refused returns the number of partitions that have lost records, or that take no writes because
// their end or their transactions lie in a hole.
func (l *Logs) Refused() (n int64) {
	for p := range l.all() {
		if p.loss.KnownLoss().Refused {
			n++
		}
	}
	return n
}

// Damaged returns the number of partitions that have a pending hole, or a damaged page in their base.
func (l *Logs) Damaged() (n int64) {
	for p := range l.all() {
		if _, page := p.loss.DamagedPage(); page || len(p.hidden.Holes.Pending()) > 0 {
			n++
		}
	}
	return n
}

// PendingLoss implements backend.LossRecovery.
func (l *Logs) PendingLoss(ctx context.Context, id backend.Partition) (backend.Loss, error) {
	p, found, err := l.findLoss(ctx, id, func() error {
		p, err := l.Get(ctx, id)
		if err == nil {
			_, err = p.Bounds(ctx)
		}
		return err
	})
	if err != nil {
		return backend.Loss{}, err
	}
	var lost backend.Loss
	if found.Empty() {
		lost, err = p.auditor.pending(ctx)
	} else {
		lost = p.loss.Preview(ctx, found)
	}
	if lost.Unreadable && l.env.caps.StartNeedsRepair {
		lost.Note = strings.TrimSuffix(l.env.caps.RepairFirst("accept the loss")+"; "+lost.Note, "; ")
	}
	return lost, err
}

// AcceptLoss implements backend.LossRecovery. It polls the log, so records that have come back
// since the loss was seen are kept.
func (l *Logs) AcceptLoss(ctx context.Context, id backend.Partition, principal string) (backend.Loss, error) {
	var opened *Partition
	poll := func() (err error) {
		if opened == nil {
			if opened, err = l.Get(ctx, id); err != nil {
				return err
			}
		}
		return opened.loss.PollBounds(ctx)
	}
	for {
		p, found, err := l.findLoss(ctx, id, poll)
		if err != nil {
			return backend.Loss{}, err
		}
		if found.Empty() {
			return p.auditor.accept(ctx, principal)
		}
		accepted, err := p.loss.Accept(ctx, found, principal)
		if recovery.IsFindingOutdated(err) { // the partition has changed since the loss was found
			opened = nil
			continue
		}
		if err == nil && found.Refused {
			err = poll() // the loss has interrupted the first poll, so complete it
		}
		// A hole is a further loss, which does not make this call fail.
		if err != nil && !stored.IsHoleError(err) {
			return backend.Loss{}, err
		}
		return p.loss.Describe(accepted), nil
	}
}

// findLoss returns the first loss of a partition, other than one at the start of its log. It first calls use, which
// polls the log. The error of use decides how it goes on:
//
//   - A loss.Refusal is the loss itself.
//   - After no error, findLoss looks for damaged pages, and then for holes.
//   - After driver.ErrFailedRead, it looks only for holes. If it finds none, it fails.
//   - Any other error is returned.
//
// If this gateway does not have the partition, the error is that of use, or else backend.ErrNotLeader.
func (l *Logs) findLoss(ctx context.Context, id backend.Partition, use func() error) (*Partition, loss.Finding, error) {
	if p := l.find(id); p != nil {
		p.loss.RecheckBase(ctx)
	}
	useErr := use()
	p := l.find(id) // use may have opened it
	if p == nil {
		return nil, loss.Finding{}, cmp.Or(useErr, backend.ErrNotLeader)
	}
	if refusal, ok := errors.AsType[loss.Refusal](useErr); ok {
		return p, refusal.Finding, nil
	}
	if useErr != nil && !errors.Is(useErr, driver.ErrFailedRead) {
		return nil, loss.Finding{}, useErr
	}
	if useErr == nil {
		if found, err := p.loss.FindDamagedPages(ctx); err != nil || !found.Empty() {
			return p, found, err
		}
	}
	found, err := p.findHole(ctx)
	if found.Empty() {
		err = cmp.Or(err, useErr)
	}
	return p, found, err
}

// findHole measures the pending holes, and returns the first.
func (p *Partition) findHole(ctx context.Context) (found loss.Finding, _ error) {
	if err := p.loss.HolesLock.Lock(ctx); err != nil {
		return found, err
	}
	defer p.loss.HolesLock.Unlock()
	err := p.checkHoles(ctx, true)
	// To is 0 until checkHoles has found a hole's Kafka offsets. Without those, the hole cannot be presented.
	if h, ok := p.hidden.Holes.First(func(h bounds.Hole) bool { return !h.Accepted && h.To > 0 }); ok {
		found = loss.OfHole(h)
	}
	return found, err
}

// checkAllHoles reads the pending holes and damaged pages of all partitions again, in case the disk has recovered.
// After an error, the next call tries again.
func (l *Logs) checkAllHoles(ctx context.Context) {
	for p := range l.all() {
		page, damaged := p.loss.DamagedPage()
		holes := len(p.hidden.Holes.Pending()) > 0
		if (damaged || holes) && p.Maintainable() && p.loss.HolesLock.TryLock() {
			ctx, cancel := context.WithTimeout(ctx, l.env.cfg.RequestTimeout)
			if damaged {
				_, _ = page.Persists(ctx)
			}
			if holes {
				_ = p.checkHoles(ctx, false)
			}
			p.loss.HolesLock.Unlock()
			cancel()
		}
	}
}

// checkHoles forgets the pending holes that have become readable. For the others, it finds their Kafka offsets, and
// logs them if they have changed. Unless thorough is true, it searches for a hole's end again only if the hole's last
// message has become readable. The caller holds p.loss.HolesLock.
func (p *Partition) checkHoles(ctx context.Context, thorough bool) error {
	if err := p.followLog(ctx); err != nil && !errors.Is(err, driver.ErrFailedRead) {
		return err
	}
	for _, known := range p.hidden.Holes.Pending() {
		h, remains, err := p.measureHole(ctx, known, thorough)
		if err != nil {
			return err
		}
		if !remains {
			continue
		}
		if h, err = p.numberHole(ctx, h); err != nil {
			return err
		}
		p.hidden.Holes.Put(h)
		if h != known {
			p.warnOfHole(h)
		}
	}
	return nil
}

func (p *Partition) warnOfHole(h bounds.Hole) {
	remedy := p.env.caps.RepairFirst("repair its disk, or give the records up with `kafka-gateway topics accept-loss`")
	p.Log.Warn("consumers wait before records that Iggy cannot read; "+remedy, zap.String("offsets", h.Offsets()))
}

// measureHole returns a pending hole as it is now. If its first message has become readable, the hole is forgotten and
// remains is false. A reader that meets the rest of it finds that again.
func (p *Partition) measureHole(ctx context.Context, known bounds.Hole, thorough bool) (h bounds.Hole, remains bool, _ error) {
	poll := stored.PollFunc(p.log.Poll)
	forget := func() { p.hidden.Holes.Remove(func(other bounds.Hole) bool { return other == known }) }
	firstFails, err := poll.Fails(ctx, known.First)
	if err != nil {
		return h, false, err
	}
	if !firstFails {
		forget()
		return h, false, nil
	}
	lastFails, err := poll.Fails(ctx, known.Next-1)
	if err != nil {
		return h, false, err
	}
	if lastFails && !thorough {
		return known, true, nil
	}
	forget() // otherwise HoleAt would return it without a search
	if h, err = p.log.HoleAt(ctx, poll, known.First); err != nil {
		p.hidden.Holes.Put(known) // nothing has shown that it is gone
		return h, false, err
	}
	return h, true, nil
}

// numberHole returns h with its Kafka offsets, From and To. To is backend.UnknownEnd if the hole ends the log, and so
// leaves the log end offset unknown.
func (p *Partition) numberHole(ctx context.Context, h bounds.Hole) (_ bounds.Hole, err error) {
	if h.From, err = p.format.OffsetAt(ctx, h.First); err == nil {
		h.To, err = p.format.OffsetAt(ctx, h.Next)
	}
	h.To = max(h.To, h.From+1)
	if h.Next > p.bounds.Snapshot().Tail.Position {
		h.To = backend.UnknownEnd
	}
	return h, err
}
