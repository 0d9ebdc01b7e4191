package journal

import (
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/lease"
)

// renewal decides when the owner has to write a record only to renew its lease. It does no I/O, and does not read the
// clock.
type renewal struct {
	mode     LeaseMode
	interval time.Duration // Options.Renew
	wrote    time.Time     // when the last successful write ended
	timed    timedLease    // unused in mode Untimed
	untimed  untimedLease  // unused in the other modes
}

// timedLease is the period that a timed lease covers.
type timedLease struct {
	granted  time.Time     // when the last write that renewed the lease began
	duration time.Duration // Options.LeaseTime
}

// untimedLease tells whether an untimed lease still names the owner's connections.
type untimedLease struct {
	sendsHeld   bool // sends are waiting for the lease to name a new connection
	reconnected bool // all connections of the last renewal are closed, and new ones are open
	// A lease names only the connections that the server lists. unlisted is when the owner last asked for that list, if
	// the server was unreachable then, so that the lease names none. Otherwise it is zero.
	unlisted time.Time
}

// due reports whether to renew the lease.
func (r renewal) due(now time.Time) bool {
	if r.mode.timed() {
		return r.timedDue(now)
	}
	return r.untimedDue(now)
}

// timedDue renews a lease that is an interval old. The lease counts from the beginning of a write, so it can be that
// old as soon as a slow write ends. The renewal then waits for half an interval, because the caller may send another
// commit, which renews the lease too.
func (r renewal) timedDue(now time.Time) bool {
	old := !lease.Within(r.timed.granted, r.interval, now)
	justWrote := now.Sub(r.wrote) < r.interval/2
	return old && !justWrote
}

// untimedDue renews a lease after an interval without a write, or when it has to name other connections.
func (r renewal) untimedDue(now time.Time) bool {
	idle := now.Sub(r.wrote) >= r.interval
	// If the lease names no connections, a successor has to wait for the whole TTL. So the owner asks for the list
	// again after a fifth of the interval.
	shouldListAgain := !r.untimed.unlisted.IsZero() && now.Sub(r.untimed.unlisted) >= r.interval/5
	return idle || r.untimed.sendsHeld || r.untimed.reconnected || shouldListAgain
}

// dueInCompaction reports whether to renew the lease between two writes of a compaction. Only a timed
// lease is renewed there. An untimed one may run out meanwhile, which loses nothing: the owner keeps the journal unless
// another gateway claims it, and a claim that comes before the seal makes the seal invalid.
func (r renewal) dueInCompaction(now time.Time) bool { return r.mode.timed() && r.timedDue(now) }

// outlastsSeal reports whether a timed lease is young enough for two more slow writes without a renewal. At the end of
// a compaction, those are the record that completes the new generation, and the seal, which renews the lease.
//
// The limit of 3/7 leaves the two writes almost half of the lease. Take a lease of 10 s, of which the owner may use 9 s
// (lease.Usable), and slow writes of 2 s. If the lease is less than 4.3 s old, both writes end before it is 8.3 s old.
// That leaves a margin of 0.7 s.
func (r renewal) outlastsSeal(now time.Time) bool {
	return lease.Within(r.timed.granted, r.timed.duration*3/7, now)
}
