package pool

import (
	"math/rand/v2"
	"time"
)

// pings is a timer that fires when a connection needs a ping. A request has to wait while its connection pings,
// unless worker.pingAhead has sent the ping. So after a slow ping of the usual kind, the interval grows by a random
// part, which keeps the connections of a lane from pinging at the same time.
type pings struct {
	*time.Timer
	// required is true if only pings count as heartbeats (Options.OnlyPingsCount). Even a busy connection must then
	// ping by the time latest.
	required bool
	latest   time.Time
}

func newPings(required bool) *pings {
	return &pings{time.NewTimer(pingInterval), required, time.Now().Add(pingInterval)}
}

// sent schedules the next ping. began is the start of the ping that has just been sent.
func (p *pings) sent(began time.Time) {
	took := time.Since(began)
	// The next ping is due pingInterval after this one began, plus a random part of slack. After a ping that took 0.5
	// s, that is 2 to 3 s after its start.
	slack := min(2*took, pingInterval)
	p.latest = began.Add(pingInterval + slack)
	p.Reset(pingInterval - took + rand.N(slack+1)) // #nosec G404 -- jitter
}

// postpone delays the next ping after another request, which has shown that the connection works.
func (p *pings) postpone() {
	if p.required {
		p.Reset(min(pingInterval, time.Until(p.latest)))
	} else {
		p.Reset(pingInterval)
	}
}
