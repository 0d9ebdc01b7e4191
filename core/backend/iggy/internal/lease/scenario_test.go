package lease

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"
)

// In a scenario file, time passes only by the arguments "for" and "took". Each line of the output
// begins with the time since the start. All use the default iggy.lease_time.

const (
	leaseTime = 10 * time.Second
	tick      = 100 * time.Millisecond
)

var (
	origin     = time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)
	usualGrace = Grace(leaseTime)

	findings       = []string{Alive: "alive", Silent: "silent", Refused: "refused", Disconnected: "disconnected", Dead: "dead"}
	pollResults    = []string{Complete: "complete", Failed: "failed", Truncated: "truncated"}
	standbyActions = []string{Follow: "follow", Check: "check", Claim: "claim"}
	monitorActions = []string{
		Nothing: "nothing", Probe: "probe", Revoke: "revoke", Remove: "remove", MarkUnreachable: "mark unreachable", MarkReachable: "mark reachable",
	}
)

// script is the clock of a scenario, and its current command.
type script struct {
	*datadriven.TestData
	t   *testing.T
	now time.Time
	out strings.Builder
}

// scenarios runs each file of a directory with a new function for its commands.
func scenarios(t *testing.T, dir string, start func(*script) (command func())) {
	datadriven.Walk(t, "testdata/"+dir, func(t *testing.T, path string) {
		s := &script{now: origin}
		command := start(s)
		datadriven.RunTest(t, path, func(t *testing.T, td *datadriven.TestData) string {
			s.t, s.TestData = t, td
			s.out.Reset()
			command()
			return s.out.String()
		})
	})
}

func (s *script) print(format string, args ...any) {
	fmt.Fprintf(&s.out, "%v: %s\n", s.now.Sub(origin), fmt.Sprintf(format, args...))
}

func (s *script) duration(key string, otherwise time.Duration) time.Duration {
	s.MaybeScanArgs(s.t, key, &otherwise)
	return otherwise
}

// choice returns the index of an argument's value among names. The default is the first.
func (s *script) choice(key string, names []string) int {
	name := names[0]
	s.MaybeScanArgs(s.t, key, &name)
	require.Contains(s.t, names, name)
	return slices.Index(names, name)
}

// TestStandbyScenarios has these commands:
//
//	write [grace=] [stopped] [yield]      the owner's next record, which the next poll shows
//	replay
//	poll [for=] [took=] [result=] [found=] polls until a claim; found is the result of any check
//	checked found= [earlier]              the result of a check, or of one before the last record
func TestStandbyScenarios(t *testing.T) {
	scenarios(t, "standby", func(s *script) func() {
		var standby Standby
		owner := Owner{Duration: leaseTime}
		return func() {
			switch s.Cmd {
			case "write":
				owner.Last, owner.Grace, owner.Stopped = owner.Last+1, s.duration("grace", usualGrace), s.HasArg("stopped")
				owner.Yield = s.HasArg("yield")
			case "replay":
				s.print("%s", standbyActions[standby.Replayed(s.now, owner)])
			case "poll":
				action := Follow
				for end := s.now.Add(s.duration("for", tick)); s.now.Before(end) && action != Claim; {
					since := s.now
					s.now = s.now.Add(s.duration("took", tick))
					action = standby.Polled(s.now, since, owner, PollResult(s.choice("result", pollResults)))
					if action == Check && s.HasArg("found") {
						standby.Checked(owner.Last, Finding(s.choice("found", findings)))
					} else if action == Check {
						s.print("check")
					}
				}
				s.print("%s, silent for %v", standbyActions[action], standby.Silence())
			case "checked":
				last := owner.Last
				if s.HasArg("earlier") {
					last--
				}
				s.print("hurry=%t", standby.Checked(last, Finding(s.choice("found", findings))))
			default:
				s.Fatalf(s.t, "unknown command")
			}
		}
	})
}

// TestMonitorScenarios has these commands:
//
//	join [grace=] [revoked] [election=]               a new monitor, and the member's record
//	tick for= [found=] [renewing] [lag=] [stalled]    ticks; probes end at once, and every action is stored
//	dropped
//	renew
func TestMonitorScenarios(t *testing.T) {
	scenarios(t, "monitor", func(s *script) func() {
		var monitor Monitor
		var stored Member
		return func() {
			switch s.Cmd {
			case "join":
				monitor, stored = NewMonitor(s.now), Member{Duration: 2 * leaseTime, Grace: s.duration("grace", usualGrace), Revoked: s.HasArg("revoked")}
				stored.Election = s.duration("election", 0)
			case "dropped":
				monitor.Dropped()
			case "renew":
				s.print("granted=%t", monitor.Renew(s.now, 0))
			case "tick":
				for end := s.now.Add(s.duration("for", tick)); s.now.Before(end); {
					s.now = s.now.Add(tick)
					s.tick(&monitor, &stored)
				}
			default:
				s.Fatalf(s.t, "unknown command")
			}
		}
	})
}

func (s *script) tick(monitor *Monitor, stored *Member) {
	if s.HasArg("renewing") && !stored.Revoked && s.now.Sub(monitor.Granted()) >= usualGrace/RenewalsPerGrace {
		monitor.Renew(s.now, s.duration("lag", 0))
	}
	if s.HasArg("stalled") {
		monitor.Stalled(s.now)
	}
	switch action := monitor.Tick(s.now, *stored); action {
	case Nothing:
	case Probe:
		monitor.Probed(s.now, Finding(s.choice("found", findings)))
	default:
		s.print("%s", monitorActions[action])
		stored.Revoked = stored.Revoked || action == Revoke
		stored.Unreachable = action == MarkUnreachable || stored.Unreachable && action != MarkReachable
	}
}

// TestPaceScenarios has one command, which prints each change:
//
//	write took= [for=]    renews the lease again and again
func TestPaceScenarios(t *testing.T) {
	scenarios(t, "pace", func(s *script) func() {
		var pace Pace
		var last string
		return func() {
			require.Equal(s.t, "write", s.Cmd)
			for took, end := s.duration("took", 0), s.now.Add(s.duration("for", 1)); s.now.Before(end); {
				s.now = s.now.Add(max(took, 400*time.Millisecond))
				pace.Wrote(s.now, took)
				state := fmt.Sprintf("grace %v, recurring %v", pace.Grace(s.now, usualGrace, leaseTime), pace.Recurring(s.now))
				if state != last {
					s.print("%s", state)
				}
				last = state
			}
		}
	})
}
