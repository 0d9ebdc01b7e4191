package journal

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/lease"
)

// run is the journal's loop. It does all work sequentially.
func (j *Journal) run() {
	defer close(j.done)
	ticker := time.NewTicker(j.opts.Renew / 5)
	defer ticker.Stop()
	connected := j.holder.sends.Changed()
	if j.holder.sends.SendsHeld() { // since the claim
		for j.step(j.live) {
		}
	}
	for {
		select {
		case <-j.queue.closing:
			j.finish()
			return
		case <-j.queue.lost:
			return
		case <-j.queue.wake:
		case <-ticker.C:
		case <-connected:
			connected = j.holder.sends.Changed()
		}
		for j.step(j.live) {
		}
	}
}

// step does any due work and reports whether to run again immediately.
func (j *Journal) step(ctx context.Context) bool {
	j.watch()
	defer j.queue.unwatch()
	if j.log.obsolete && !j.short && j.Err() == nil && j.cutDue() {
		j.tryCut(ctx)
	}
	group := j.queue.take()
	_ = j.store(ctx, group)
	switch {
	case j.Err() != nil:
		return false
	case j.short:
		_ = j.write(ctx)
	case j.cutDue():
		j.tryCut(ctx)
	case j.holder.renewal().due(time.Now()):
		// If the server is down, nobody else can claim the lease either.
		if j.renew(ctx) == nil && j.holder.pace.slowWrite(time.Now()) > 0 { // the next renewal may be due already
			j.collect(ctx)
		}
	default:
		j.collect(ctx)
	}
	return len(group) > 0
}

// tryCut is cut, and delays the next one if it fails.
func (j *Journal) tryCut(ctx context.Context) {
	if err := j.cut(ctx, !j.log.obsolete && !j.log.misread); err != nil {
		j.retryCut = time.Now().Add(retryAfter)
	}
}

var errRepaired = errors.New("the journal was repaired during a cut")

// serve is keepLease, and also writes the queued commits. It fails if that has needed a repair,
// which is a cut of its own.
func (j *Journal) serve(ctx context.Context) (err error) {
	j.watch() // the cut has made progress
	old := j.log
	if j.opts.LeaseTime > 0 && j.holder.renewal().due(time.Now()) {
		err = j.renew(ctx)
	} else {
		err = j.store(ctx, j.queue.take())
	}
	if err == nil && j.log != old {
		return errRepaired
	}
	return err
}

var errVoidable = errors.New("the journal ends with unreadable records, and has not been rewritten yet")

// store writes a group of commits and completes them. The journal's own entries share the send, and
// the error is theirs.
func (j *Journal) store(ctx context.Context, group []*commit, own ...*entry) error {
	if j.log.voidable {
		for _, c := range group {
			c.answer(unavailable(errVoidable))
		}
		group = nil
	}
	group = decideAll(group)
	es := make([]*entry, len(group), len(group)+len(own))
	for i, c := range group {
		es[i] = c.entry
	}
	if es = append(es, own...); len(es) == 0 {
		return nil
	}
	err := j.write(ctx, es...)
	expired := j.expired()
	for _, c := range group {
		switch {
		case c.stored && expired:
			c.answer(unknown(errExpired))
		case c.stored:
			c.answer(nil)
		case errors.Is(err, backend.ErrOutcomeUnknown):
			c.answer(err)
		case errors.Is(err, backend.ErrStorage):
			c.answer(unknown(err)) // it may be in the log, which cannot be read
		case j.queue.isLost():
			c.answer(j.Err())
		default:
			c.answer(unavailable(err))
		}
	}
	return err
}

// watch has the queue reject commits unless the loop makes progress soon.
func (j *Journal) watch() {
	j.queue.watch(j.opts.Patience + lease.Allowance(j.holder.pace.slowWrite(time.Now())))
}

// finish writes the queued commits and releases the lease.
func (j *Journal) finish() {
	for group := j.queue.take(); len(group) > 0; group = j.queue.take() {
		_ = j.store(j.live, group)
	}
	if !j.queue.isLost() && !j.short {
		j.holder.release(j.live, j.log)
	}
}

// renew takes the queued commits along, so that they do not wait for two slow writes.
func (j *Journal) renew(ctx context.Context) error {
	renewal := j.holder.renewEntry(ctx)
	covered := j.holder.covered // a lease without addresses covers them too: it ends only by time
	err := j.store(ctx, j.queue.take(), renewal)
	if err == nil {
		j.holder.sends.AllowSends(covered)
	}
	return err
}

// keepLease renews a timed lease, if that is due, between the steps of a cut. Standbys still follow
// the old generation.
func (j *Journal) keepLease(ctx context.Context) error {
	if j.opts.LeaseTime == 0 || !j.holder.renewal().due(time.Now()) {
		return nil
	}
	return j.holder.grant(ctx, j.log, j.holder.renewEntry(ctx))
}

// keepLeaseUntilSeal is keepLease for the last writes of a cut, during which commits wait. It saves a slow
// write if the lease outlasts two more, of a fifth of its time each. The second is the seal, which renews it.
func (j *Journal) keepLeaseUntilSeal(ctx context.Context) error {
	if j.holder.pace.slowWrite(time.Now()) > 0 && j.holder.held.GrantedWithin(j.opts.LeaseTime*3/7) {
		return nil
	}
	return j.keepLease(ctx)
}

// ours reports whether a replayed log belongs to us or to an earlier owner. In
// the second case, the server has lost our claim.
func (j *Journal) ours(s *state) bool {
	return s.last == none || slices.Contains(j.log.state.owners, s.owner)
}
