package alarm

// lag tracks whether a slow backend explains an alarm's failures. On a slow backend, requests time out although single
// calls and probes pass. So an alarm lasts longer while its probes are slow, and one about requests ends when they are
// quick again.
//
//	noLag ──a probe is slow──▶ lagging ──none is slow for Quiet──▶ caughtUp
//	  ▲                                                               │
//	  └────────── a call fails, so slowness is not the cause ─────────┘
//
// A slow probe also leads from caughtUp back to lagging.
type lag struct {
	state         lagState
	lastSlowProbe Ticks
}

type lagState uint8

const (
	noLag lagState = iota
	lagging
	caughtUp
)

func (l *lag) probeWasSlow(now Ticks) {
	l.state = lagging
	l.lastSlowProbe = now
}

func (l *lag) advance(now Ticks) {
	if l.state == lagging && now-l.lastSlowProbe > Quiet {
		l.state = caughtUp
	}
}

func (l *lag) callFailed() {
	if l.state == caughtUp {
		l.state = noLag
	}
}
