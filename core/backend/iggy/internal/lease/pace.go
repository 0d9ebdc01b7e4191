package lease

import (
	"slices"
	"time"
)

const (
	// SlowMemory is for how long a slow write is remembered. During that time it can extend timeouts, and be reported.
	SlowMemory = 30 * time.Second
	// notable is the duration from which a write counts as slow. For faster writes, minGrace is enough.
	notable = minGrace / 5
	// maxAllowance bounds Allowance, because a client's heartbeats wait behind its offset commit.
	maxAllowance = 12 * time.Second
)

// Pace predicts how long the journal's next write will take, so that the holder can lengthen its grace and its timeouts
// while Iggy's disk is slow. The zero value is ready to use.
//
// A single slow write counts only until the next write. Otherwise one hiccup would lengthen the grace, and with it a
// failover.
type Pace struct {
	last    time.Duration // the duration of the last write
	notable []write       // the slow writes of the last SlowMemory, oldest first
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

// Recurring returns the duration of the second slowest write within SlowMemory, or 0 if fewer than two were slow.
func (p *Pace) Recurring(now time.Time) time.Duration {
	_, second := p.slowest(now, SlowMemory)
	return second
}

// Expected returns how long the next write will probably take. That is the longer of two durations:
//
//   - That of the last write.
//   - That of the slowest write within period, but at most Recurring, so that a single slow write does not count.
func (p *Pace) Expected(now time.Time, period time.Duration) time.Duration {
	recent, _ := p.slowest(now, period)
	return max(p.last, min(recent, p.Recurring(now)))
}

// slowest returns the durations of the two slowest notable writes that ended within period.
func (p *Pace) slowest(now time.Time, period time.Duration) (first, second time.Duration) {
	for _, w := range p.notable {
		if now.Sub(w.ended) < period {
			first, second = max(first, w.took), max(second, min(first, w.took))
		}
	}
	return first, second
}

// Grace returns the grace that the holder of the journal should use. Its usable part must outlast two writes and the
// pause between them, or the holder would have to wait for each confirmation.
//
// Starting from the usual grace, the result doubles until it is long enough, so that it rarely changes. But one step
// adds at most a quarter of the lease time, because after a crash, the members' leases have to outlast this grace and a
// slow takeover. With a lease time of 10 s, the graces are 1.25 s, 2.5 s, 5 s, 7.5 s and 9 s. Writes of 1 s need 2.8 s,
// and get 5 s.
func (p *Pace) Grace(now time.Time, usual, leaseTime time.Duration) time.Duration {
	write := p.Expected(now, leaseTime/2)
	needed := write*5/2 + usual/4 // two writes, and a margin for the pause and for the part that is not usable
	grace := usual
	for 0 < grace && grace < needed {
		grace += min(grace, leaseTime/4)
	}
	return max(usual, min(grace, Usable(leaseTime)))
}

// Allowance returns how much to add to the timeout of a commit, if one write to the journal takes the given time. It
// allows for seven writes. A commit waits for the write in flight, and then for its own. At the end of a compaction of
// the journal, three more come in between. A member's commit also waits for the member's previous call.
func Allowance(write time.Duration) time.Duration { return min(7*write, maxAllowance) }
