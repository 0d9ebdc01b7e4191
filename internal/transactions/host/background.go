package host

import (
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/coordinator/transaction"
)

// scheduleAndUnlock sets the timer of a transactional ID's entry, and unlocks the entry. The timer
// runs the next background task: retrying a save, completing a commit or abort, aborting a
// transaction that times out, or expiring the ID.
func (h *Host) scheduleAndUnlock(e *entry) {
	defer h.table.unlock(e)
	var wait time.Duration
	switch s := e.state.Load(); {
	case h.ctx.Err() != nil, s == nil && e.saved == saveDone: // the host has stopped, or the ID does not exist
		if e.timer != nil {
			e.timer.Stop()
		}
		return
	case e.saved != saveDone:
		wait = retryInterval
	case !s.Prepared(): // in PrepareCommit or PrepareAbort, wait stays 0
		wait = time.Until(h.deadline(e, s))
	}
	wait = max(wait, time.Until(e.retryAt))
	if e.timer == nil {
		e.timer = time.AfterFunc(wait, func() { h.tasks.Go(func(context.Context) { h.runTask(e.id) }) })
	} else {
		e.timer.Reset(wait)
	}
}

// runTask does the background work of an ID when its timer fires.
func (h *Host) runTask(id string) {
	select {
	case h.workers <- struct{}{}: // a semaphore that limits concurrent tasks
		defer func() { <-h.workers }()
	case <-h.ctx.Done():
		return
	}
	ctx, cancel := context.WithTimeout(h.ctx, operationTimeout)
	defer cancel()
	e, err := h.table.lock(ctx, id)
	if err != nil {
		return // whoever holds the lock sets the timer again
	}
	defer h.scheduleAndUnlock(e)
	if !h.tick(ctx, e) {
		e.retryAt = time.Now().Add(retryInterval)
	}
}

// tick finishes a locked entry's outstanding writes, and applies its timeout or expiry. It
// reports whether all of that succeeded.
func (h *Host) tick(ctx context.Context, e *entry) bool {
	if h.finishOutstanding(ctx, e) != transaction.None {
		return false
	}
	if s := e.state.Load(); s != nil && !s.Prepared() && !time.Now().Before(h.deadline(e, s)) {
		env, err := h.transitionEnv(ctx, s) // the time, and a new producer ID if one is needed
		if err != nil {
			h.warn(ctx, "cannot allocate a producer ID; retrying", e, err)
			return false
		}
		next := s.Tick(env, h.cfg.IDExpiration) // PrepareAbort after a timeout, or nil for an expired ID
		if next.Prepared() {
			h.log.Info("aborting a transaction that has timed out", zap.String("transactional_id", e.id), zap.Duration("timeout", s.Timeout))
		}
		if h.transition(ctx, e, next) != transaction.None {
			return false
		}
	}
	if err := h.save(ctx, e); err != nil {
		h.warn(ctx, "cannot save a completed transaction yet; retrying", e, err)
		return false
	}
	return !e.state.Load().Prepared()
}
