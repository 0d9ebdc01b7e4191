package lease

import (
	"slices"
	"time"
)

const (
	// SlowMemory is how long slow writes extend timeouts, and are reported.
	SlowMemory = 30 * time.Second
	// notable is the time of the fastest write that a Pace remembers. It needs no longer grace than minGrace.
	notable = minGrace / 5
	// maxAllowance bounds Allowance, because a client's heartbeats wait behind its commit.
	maxAllowance = 12 * time.Second
)

// Pace predicts how long the journal's next write takes. The zero value is ready to use.
//
// A single slow write counts only until the next write, so that a hiccup does not delay a failover.
type Pace struct {
	last    time.Duration
	notable []write // of the last SlowMemory, oldest first
}

type write struct {
	ended time.Time
	took  time.Duration
}

// Wrote records a write that has succeeded at the first attempt.
func (p *Pace) Wrote(now time.Time, took time.Duration) {
	p.notable = slices.DeleteFunc(p.notable, func(w write) bool { return now.Sub(w.ended) >= SlowMemory })
	p.last = took
	if took >= notable {
		p.notable = append(p.notable, write{now, took})
	}
}

// Recurring returns the longest time that two writes have taken within SlowMemory, or 0.
func (p *Pace) Recurring(now time.Time) time.Duration {
	_, second := p.slowest(now, SlowMemory)
	return second
}

// Expected returns the time to plan for: that of the last write, or of a slow one that recurs and
// has done so within a period.
func (p *Pace) Expected(now time.Time, period time.Duration) time.Duration {
	recent, _ := p.slowest(now, period)
	return max(p.last, min(recent, p.Recurring(now)))
}

func (p *Pace) slowest(now time.Time, period time.Duration) (first, second time.Duration) {
	for _, w := range p.notable {
		if now.Sub(w.ended) < period {
			first, second = max(first, w.took), max(second, min(first, w.took))
		}
	}
	return first, second
}

// Grace returns the grace for the holder of the journal, whose usable part outlasts two writes and the pause
// between them. It grows in large steps, so that it rarely changes, but by at most a quarter of the lease
// time: after a crash, the members' leases have to outlast the grace and a slow takeover.
func (p *Pace) Grace(now time.Time, usual, leaseTime time.Duration) time.Duration {
	grace, needed := usual, p.Expected(now, leaseTime/2)*5/2+usual/4
	for 0 < grace && grace < needed {
		grace += min(grace, leaseTime/4)
	}
	return max(usual, min(grace, Usable(leaseTime)))
}

// Allowance returns what slow writes add to a timeout. A commit waits for the write in flight and for
// its own. At the end of a compaction of the journal, three more come in between. A member's
// commit also waits for the member's previous call.
func Allowance(write time.Duration) time.Duration { return min(7*write, maxAllowance) }
