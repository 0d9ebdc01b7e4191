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

	// The other fields are about the connections that an untimed lease names.

	sendsHeld   bool      // sends are waiting for it to name a new connection
	reconnected bool      // all that it covers are gone, and there are others
	unlisted    time.Time // when it could name none because the server was unreachable; otherwise zero
}

// due reports whether to renew the lease.
func (r renewal) due(now time.Time) bool {
	if r.leaseTime > 0 {
		// After a slow write, the commit that follows from it goes first.
		return !lease.Within(r.granted, r.interval, now) && now.Sub(r.wrote) >= r.interval/2
	}
	return now.Sub(r.wrote) >= r.interval || r.sendsHeld || r.reconnected ||
		!r.unlisted.IsZero() && now.Sub(r.unlisted) >= r.interval/5
}

// dueInCompaction is due between the writes of a compaction, which only a timed lease interrupts.
func (r renewal) dueInCompaction(now time.Time) bool { return r.leaseTime > 0 && r.due(now) }

// outlastsSeal reports whether the lease outlasts two more slow writes, of a fifth of its time each.
// At the end of a compaction, the second is the seal, which renews it.
func (r renewal) outlastsSeal(now time.Time) bool {
	return lease.Within(r.granted, r.leaseTime*3/7, now)
}
