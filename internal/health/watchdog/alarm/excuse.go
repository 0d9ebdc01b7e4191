package alarm

// excuse tracks whether a wider outage, such as a backend that fails its health check, explains an alarm's failures.
// If calls have failed only during that outage, they have probably failed only because of it.
//
//	noExcuse ──the host sees an outage──▶ outageOngoing ──not seen for Interval──▶ outageOver
//	    ▲                                                                              │
//	    └──────────────────── a call that began after the outage fails ────────────────┘
//
// From any state, outageSeen leads to outageOngoing, and withdraw to noExcuse.
type excuse struct {
	state excuseState
	until Ticks // the last second in which the outage may have existed
}

type excuseState uint8

const (
	noExcuse excuseState = iota
	outageOngoing
	outageOver
)

// outageSeen notes an outage, which may last until the host looks again.
func (e *excuse) outageSeen(now Ticks) {
	e.state = outageOngoing
	e.until = now + Interval
}

func (e *excuse) advance(now Ticks) {
	if e.state == outageOngoing && now > e.until {
		e.state = outageOver
	}
}

func (e *excuse) callFailed(began Ticks) {
	if !e.covers(began) {
		e.withdraw()
	}
}

func (e *excuse) withdraw() { e.state = noExcuse }

// covers reports whether there is an excuse, and its outage had not ended by a time.
func (e *excuse) covers(t Ticks) bool { return e.state != noExcuse && t <= e.until }
