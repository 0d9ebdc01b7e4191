package journal

import (
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/lease"
)

// renewal decides when the lease needs a write. It does no I/O, and does not read the clock.
type renewal struct {
	interval  time.Duration // Options.Renew
	leaseTime time.Duration // 0 for an untimed lease
	wrote     time.Time     // when the last successful write ended
	granted   time.Time     // when the last write that granted the lease began

	// The other fields matter only for an untimed lease, which names the owner's connections.

	sendsHeld   bool      // sends are waiting for the lease to name a new connection
	reconnected bool      // all connections of the last renewal are closed, and new ones are open
	unlisted    time.Time // when the lease named none because the server was unreachable; otherwise zero
}

// due reports whether to renew the lease.
func (r renewal) due(now time.Time) bool {
	if r.leaseTime > 0 {
		// The lease counts from the beginning of a write, so after a slow write a renewal is due at once.
		// Wait a little, because the caller may send another commit, which renews the lease too.
		return !lease.Within(r.granted, r.interval, now) && now.Sub(r.wrote) >= r.interval/2
	}
	idle := now.Sub(r.wrote) >= r.interval
	// A lease without connections makes a successor wait longer, so it is replaced well before the next renewal.
	shouldListAgain := !r.unlisted.IsZero() && now.Sub(r.unlisted) >= r.interval/5
	return idle || r.sendsHeld || r.reconnected || shouldListAgain
}

// dueInCompaction reports whether to renew the lease between two writes of a compaction. Only a timed
// lease is renewed there.
func (r renewal) dueInCompaction(now time.Time) bool { return r.leaseTime > 0 && r.due(now) }

// outlastsSeal reports whether a compaction that is catching up can do without a renewal. That is so if the
// lease outlasts two more slow writes, each of a fifth of the lease time. At the end of a compaction, the
// second of them is the seal, which renews the lease.
//
// The limit of 3/7 leaves a margin: 3/7 + 2/5 is 0.83 of the lease time, of which the owner may use 0.9 (lease.Usable).
func (r renewal) outlastsSeal(now time.Time) bool {
	return lease.Within(r.granted, r.leaseTime*3/7, now)
}
