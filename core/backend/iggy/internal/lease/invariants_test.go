package lease

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// event changes a world, or reports that it cannot happen there.
type event[World any] struct {
	name  string
	apply func(*World) (possible bool)
}

// explore tries every sequence of up to depth events, and returns the first after which a world is
// broken. Worlds are values, so one that several sequences reach is explored once.
func explore[World comparable](start World, events []event[World], depth int, broken func(World) bool) (sequence []string) {
	paths, level := map[World][]string{start: nil}, []World{start}
	for range depth {
		var next []World
		for _, before := range level {
			for _, e := range events {
				w := before
				if !e.apply(&w) {
					continue
				}
				if _, seen := paths[w]; seen {
					continue
				}
				paths[w], next = append(slices.Clip(paths[before]), e.name), append(next, w)
				if broken(w) {
					return paths[w]
				}
			}
		}
		level = next
	}
	return nil
}

// holder is the state of a Lease as a value. Its clock loses a tenth, which is the most that is allowed.
type holder struct {
	grace     time.Duration
	confirmed time.Time
}

func (h *holder) with(change func(*Lease)) {
	l := New(leaseTime, h.grace)
	l.Confirm(h.confirmed)
	change(l)
	h.grace, h.confirmed = l.graceInUse(), l.confirmed.load()
}

func slowClock(t time.Time) time.Time { return origin.Add(t.Sub(origin) / 10 * 9) }

func (h holder) acts(now time.Time) (acts bool) {
	h.with(func(l *Lease) { acts = l.confirmedAt(slowClock(now)) })
	return acts
}

// takeover is the holder of a journal and a standby. Any step of either can be delayed.
type takeover struct {
	now    time.Time
	holder holder
	// write is the holder's record in flight.
	write struct {
		sent   time.Time
		grace  time.Duration
		stored bool
	}
	journal Owner
	standby Standby
	polled  time.Time
	// claiming is true while a claim is in flight, and claimed once the journal has a valid one.
	claiming, claimed bool
}

// takeoverEvents has a holder that calls proposing before it sends a grace.
func takeoverEvents(proposing func(*Lease, time.Duration)) []event[takeover] {
	send := func(grace time.Duration) func(*takeover) bool {
		return func(w *takeover) bool {
			idle := w.write.sent.IsZero()
			w.write.sent, w.write.grace = w.now, grace
			w.holder.with(func(l *Lease) { proposing(l, grace) })
			return idle
		}
	}
	poll := func(w *takeover, shown Owner, result PollResult) {
		if w.claiming {
			return
		}
		action := w.standby.Polled(w.now, w.polled, shown, result)
		if w.polled, w.claiming = w.now, action == Claim; action == Check {
			w.standby.Checked(shown.Last, Dead) // the worst case
		}
	}
	wait := func(d time.Duration, polling bool) func(*takeover) bool {
		return func(w *takeover) bool {
			for end := w.now.Add(d); w.now.Before(end); {
				if w.now = w.now.Add(tick); polling {
					poll(w, w.journal, Complete)
				}
			}
			return true
		}
	}
	return []event[takeover]{
		{"the holder sends the usual grace", send(usualGrace)},
		{"the holder sends a long grace", send(2 * usualGrace)},
		{"the record is stored", func(w *takeover) bool {
			possible := !w.write.sent.IsZero() && !w.write.stored && !w.claimed
			w.write.stored, w.journal.Last, w.journal.Grace = true, w.journal.Last+1, w.write.grace
			return possible
		}},
		{"the holder learns the outcome", func(w *takeover) bool {
			if w.write.stored {
				w.holder.with(func(l *Lease) { l.Stored(w.write.grace); l.Grant(slowClock(w.write.sent)) })
			}
			w.write = takeover{}.write
			return true
		}},
		{"the standby polls for 0.7 s", wait(7*tick, true)},
		{"the standby polls for 1.5 s", wait(15*tick, true)},
		{"0.7 s pass", wait(7*tick, false)},
		{"a poll shows nothing new", func(w *takeover) bool { poll(w, w.standby.owner, Complete); return true }},
		{"a poll fails", func(w *takeover) bool { poll(w, w.standby.owner, Failed); return true }},
		{"the claim is stored", func(w *takeover) bool {
			possible := w.claiming && !w.claimed
			if w.claimed = w.standby.owner.Last == w.journal.Last; !w.claimed {
				w.polled, w.claiming = w.now, w.standby.Replayed(w.now, w.journal) == Claim
			}
			return possible
		}},
	}
}

func TestHolderNeverActsAfterAValidClaim(t *testing.T) {
	t.Parallel()
	const depth = 7
	start := takeover{now: origin, polled: origin, holder: holder{usualGrace, origin}, journal: Owner{Duration: leaseTime, Grace: usualGrace}}
	start.standby.Replayed(origin, start.journal)
	overlap := func(w takeover) bool { return w.claimed && w.holder.acts(w.now) }
	require.Empty(t, explore(start, takeoverEvents((*Lease).Proposing), depth, overlap))

	require.NotEmpty(t, explore(start, takeoverEvents((*Lease).Stored), depth, overlap), "a longer grace is used before it is stored")
	require.NotEmpty(t, explore(start, takeoverEvents(func(*Lease, time.Duration) {}), depth, overlap), "it is used while a shorter one is in flight")
}

// membership is a member and its controller, which can be replaced.
type membership struct {
	now    time.Time
	member holder
	// asked is when the member's renewal in flight began, and granted whether the controller has granted it.
	asked   time.Time
	granted bool
	journal Member
	monitor Monitor
	// revoking is true while a revocation is in flight.
	revoking, removed bool
}

// membershipEvents has a controller that reads the member's record with read.
func membershipEvents(read func(*membership) Member) []event[membership] {
	wait := func(d time.Duration, found Finding) func(*membership) bool {
		return func(w *membership) bool {
			for end := w.now.Add(d); w.now.Before(end) && !w.removed; {
				w.now = w.now.Add(tick)
				switch w.monitor.Tick(w.now, read(w)) {
				case Probe:
					w.monitor.Probed(w.now, found)
				case Revoke:
					w.revoking = true
				case Remove:
					w.removed = true
				}
			}
			return true
		}
	}
	return []event[membership]{
		{"the member asks", func(w *membership) bool { w.asked, w.granted = w.now, false; return true }},
		{"the request arrives", func(w *membership) bool {
			w.granted = !w.journal.Revoked && w.monitor.Renew(w.now, 0)
			return !w.asked.IsZero()
		}},
		{"the grant arrives", func(w *membership) bool {
			w.member.with(func(l *Lease) { l.Grant(slowClock(w.asked)) })
			return w.granted
		}},
		{"the member reads the journal", func(w *membership) bool {
			w.member.with(func(l *Lease) { l.Confirm(slowClock(w.now)) })
			return !w.journal.Revoked && !w.removed
		}},
		{"it seems dead for 0.7 s", wait(7*tick, Dead)},
		{"it refuses for 1.4 s", wait(14*tick, Refused)},
		{"the revocation is stored", func(w *membership) bool { w.journal.Revoked = true; return w.revoking }},
		{"the controller stalls", func(w *membership) bool { w.monitor.Stalled(w.now); return true }},
		{"another controller takes over", func(w *membership) bool { w.monitor, w.revoking = NewMonitor(w.now), false; return true }},
	}
}

func TestMemberNeverActsAfterItsRemoval(t *testing.T) {
	t.Parallel()
	const depth = 7
	start := membership{now: origin, member: holder{usualGrace, origin}, journal: Member{Duration: 2 * leaseTime, Grace: usualGrace}, monitor: NewMonitor(origin)}
	overlap := func(w membership) bool { return w.removed && w.member.acts(w.now) }
	require.Empty(t, explore(start, membershipEvents(func(w *membership) Member { return w.journal }), depth, overlap))

	require.NotEmpty(t, explore(start, membershipEvents(func(w *membership) Member {
		early := w.journal
		early.Revoked = early.Revoked || w.revoking
		return early
	}), depth, overlap), "the grace begins before the revocation is stored")
}
