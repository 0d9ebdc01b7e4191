package pool

import (
	"math/rand/v2"
	"time"
)

// pings fires when a connection needs a ping. If requests have to wait for a ping, there are fewer
// while responses are slow, and the connections of a lane do not all send theirs together.
type pings struct {
	*time.Timer
	// required is Options.OnlyPingsCount. latest is then when even a busy connection has to ping.
	required bool
	latest   time.Time
}

func newPings(required bool) *pings {
	return &pings{time.NewTimer(pingInterval), required, time.Now().Add(pingInterval)}
}

// sent schedules the ping after one that has just ended.
func (p *pings) sent(began time.Time) {
	took := time.Since(began)
	slack := min(2*took, pingInterval)
	p.latest = began.Add(pingInterval + slack)
	p.Reset(pingInterval - took + rand.N(slack+1)) // #nosec G404 -- jitter
}

// postpone is called after any other request.
func (p *pings) postpone() {
	if p.required {
		p.Reset(min(pingInterval, time.Until(p.latest)))
	} else {
		p.Reset(pingInterval)
	}
}
