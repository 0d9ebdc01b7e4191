package partition

import (
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// This file tracks how far a copy must get to have caught up. The events Aimed and Observed (review.go) update it.
//
// The run copies only committed records, so an open transaction can hide a part of what it aims at. Say that the
// source's log ends at 100 when the run starts, and a transaction is open at 80. The aim is 100, but the readable aim
// is 80. When the transaction has ended, the next review raises that to 100.

// transactionWait is how long a transaction may be open before it is reported.
const transactionWait = 3 * time.Second

// aim is how far a run must copy to catch up.
type aim struct {
	// end is the source's log end offset when the run began to catch up. readableEnd is as much of that as can be
	// fetched. It rises as transactions end.
	end, readableEnd int64
	// openAt is the offset of the source's oldest open transaction, and openSince is when a review first saw it there.
	// openSince is zero if no transaction is open.
	openAt    int64
	openSince time.Time
}

// set sets the aim. readableEnd follows at the next call of observe.
func (g *aim) set(end int64) { g.end = end }

// observe updates the aim with the bounds that the source had at the time at.
func (g *aim) observe(at time.Time, source cluster.Bounds) {
	g.end = min(g.end, source.End) // a log that has become shorter may never reach the old aim
	g.readableEnd = max(g.readableEnd, min(g.end, source.LastStable))
	if source.LastStable == source.End { // no transaction is open
		g.openSince = time.Time{}
	} else if g.openSince.IsZero() || g.openAt != source.LastStable { // a different transaction is now the oldest open one
		g.openAt, g.openSince = source.LastStable, at
	}
}

// waitsForTransaction reports whether a copy at the given position waits for a transaction that, at the time at, has
// been open for longer than transactionWait.
func (g *aim) waitsForTransaction(at time.Time, position int64) bool {
	return !g.openSince.IsZero() && position >= g.openAt && at.Sub(g.openSince) > transactionWait
}
