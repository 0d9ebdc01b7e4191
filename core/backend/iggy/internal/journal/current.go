package journal

import (
	"cmp"
	"context"
	"errors"
)

// An owner that has been paused, or cut off from the server, may have been replaced without knowing it. This file tells
// callers whether they may still act as the owner. A commit renews the lease as a renewal record does, but the copies
// that a compaction writes to the next generation do not. The answer depends on the time since the last write that has
// renewed it began. With a lease time of 10 s and a grace of 1.25 s, it is:
//
//	Up to 1.125 s   Confirmed: nobody can have taken over, and Current succeeds at once. That is 0.9 graces.
//	Up to 7.5 s     Awaitable: Current waits for the next renewal. That is six graces.
//	Up to 9 s       The lease still lasts, but Current fails at once. That is 0.9 lease times.
//	Later           The lease has run out, and the LeaseMode decides what follows.
//
// An untimed lease has no grace, so Current succeeds at once for as long as that lease lasts.

// errExpired ends the journal of an owner whose lease has run out while a standby may have taken over.
var errExpired = errors.New("the lease expired before the gateway could renew it")

// Current confirms that this gateway owned the journal a moment ago. It usually needs no request. Errors are those of
// Commit.
func (j *Journal) Current(ctx context.Context) error {
	switch j.opts.Mode {
	case Untimed:
		if !j.holder.held.Lasts() {
			return j.confirmByWriting(ctx)
		}
		return j.Err()
	case Timed:
		if !j.holder.held.Lasts() {
			return j.confirmByWriting(ctx)
		}
	case Standby, Controller:
		if j.endIfExpired() {
			return j.Err()
		}
		if !j.holder.held.Lasts() { // it is waiting for an election
			return j.confirmByWriting(ctx)
		}
	}
	unconfirmed := j.holder.held.Await(ctx, j.done) // waits for a renewal only if the grace is over
	return cmp.Or(j.Err(), unconfirmed)
}

// confirmByWriting makes a commit without changes, which succeeds only if no other gateway has claimed the journal.
func (j *Journal) confirmByWriting(ctx context.Context) error {
	return j.submit(ctx, &commit{}, appendChanges(nil, nil))
}

// Confirmed reports whether Current would return nil at once. It is for a timed lease.
func (j *Journal) Confirmed() bool { return j.holder.held.Confirmed() && j.Err() == nil }

// Awaitable reports whether Current would return nil without a write, or wait for a renewal. It is for a timed lease.
func (j *Journal) Awaitable() bool { return j.holder.held.Awaitable() && j.Err() == nil }

// Lapsed is for health checks, and sends no request. It returns an error if the lease has run out, and the write that
// would renew it is stalled. Current then fails at once.
func (j *Journal) Lapsed() error {
	if j.holder.held.Lasts() {
		return nil
	}
	return j.queue.stall()
}

// endIfExpired ends the journal if its lease has run out while other gateways stand by, and reports whether that is
// so. An owner that cannot reach the server cannot learn of its successor, so it has to assume one. One that still
// reaches a quorum of a cluster will learn the truth from its next write, so it waits for that.
func (j *Journal) endIfExpired() (expired bool) {
	held := j.holder.held
	if !j.opts.Mode.standsBy() || held.Lasts() || held.OutlastsElection(j.opts.Election) {
		return false
	}
	j.queue.lose(errExpired)
	j.drop()
	return true
}
