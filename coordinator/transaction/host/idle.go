package host

import (
	"container/list"
	"context"
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/coordinator/transaction/internal/state"
)

// idleIDs orders the transactional IDs that have no unfinished transaction by their last use,
// oldest first. The zero value is empty. It is not safe for concurrent use.
type idleIDs struct {
	// unused holds the IDs that have never begun a transaction, and used those that have completed
	// one.
	unused, used list.List
}

// idleID is an element of idleIDs.
type idleID struct {
	entry *entry
	since time.Time
}

// update moves an entry to the end of the list that matches its next state. An entry that is being
// removed or has an open transaction is in neither list.
func (q *idleIDs) update(e *entry, next *state.State) {
	if e.idle != nil {
		q.unused.Remove(e.idle) // a list ignores the elements of another
		q.used.Remove(e.idle)
		e.idle = nil
	}
	switch {
	case next == nil, next.Open():
	case next.Started.IsZero():
		e.idle = q.unused.PushBack(idleID{e, next.Updated})
	default:
		e.idle = q.used.PushBack(idleID{e, next.Updated})
	}
}

// lockOldest locks and returns the entry that should expire first, or returns nil. An ID is old if
// it has been idle since before idleBefore. Old unused IDs come first, and then old used IDs. A
// recent unused ID is the last choice, because its producer is probably about to use it. A recent
// used ID is never chosen.
func (q *idleIDs) lockOldest(idleBefore time.Time) *entry {
	old := func(since time.Time) bool { return since.Before(idleBefore) }
	if e := lockFirst(&q.unused, old); e != nil {
		return e
	}
	if e := lockFirst(&q.used, old); e != nil {
		return e
	}
	return lockFirst(&q.unused, func(time.Time) bool { return true })
}

// lockFirst locks and returns the first unlocked entry of a list. It skips locked entries, which are
// in use. It returns nil as soon as it reaches an entry that does not qualify.
func lockFirst(ids *list.List, qualifies func(idleSince time.Time) bool) *entry {
	for element := ids.Front(); element != nil; element = element.Next() {
		id := element.Value.(idleID)
		if !qualifies(id.since) {
			break
		}
		if id.entry.tryLock() {
			return id.entry
		}
	}
	return nil
}

// evictIdle expires idle IDs until there are fewer than MaxIDs, so that the new ID whose locked
// entry is e can be added. Some applications, such as Flink, take a new ID for each transaction, and
// would otherwise block all new applications until their IDs expire.
//
// An ID that has completed a transaction stays for MaxTimeout, because its producer may still
// repeat the commit.
func (h *Host) evictIdle(ctx context.Context, e *entry) transaction.Code {
	for {
		oldest, full := h.table.lockEvictable(time.Now().Add(-h.cfg.MaxTimeout))
		switch {
		case !full:
			return transaction.None
		case oldest == nil:
			return h.overLimit(ctx, e, fmt.Errorf("%w: transactions.max_ids is %d, and no ID can expire yet", errSharedLimit, h.cfg.MaxIDs))
		}
		h.expiredEarly.Add(1)
		h.log.Info("expiring an idle transactional ID early, because transactions.max_ids is reached", zap.String("transactional_id", oldest.id))
		code := h.transition(ctx, oldest, nil) // a nil state deletes the ID
		h.scheduleAndUnlock(oldest)
		if code != transaction.None {
			return code
		}
	}
}

// ExpiredEarly implements transaction.ExpiryCounter.
func (h *Host) ExpiredEarly() uint64 { return h.expiredEarly.Load() }
