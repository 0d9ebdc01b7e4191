package commitorder

import "time"

const (
	firstPeriod  = time.Minute
	periodGrowth = 4
)

// serialPeriod is the time after a stall in which a plugin gets one commit of a connection at a time.
//
// A plugin that was only slow should soon share syncs again. But one that stalls because of its locks does so after
// every period, and its consumers pause each time. So the next period is longer if a stall follows the end of the last
// one within its length.
type serialPeriod struct {
	end    time.Time
	length time.Duration
}

func (p *serialPeriod) covers(now time.Time) bool { return now.Before(p.end) }

// stalled begins a period, and returns its length.
func (p *serialPeriod) stalled(now time.Time) time.Duration {
	switch {
	case p.covers(now): // this commit was in flight, on another connection, when the period began
	case now.Before(p.end.Add(p.length)):
		p.length *= periodGrowth
	default:
		p.length = firstPeriod
	}
	p.end = now.Add(p.length)
	return p.length
}
