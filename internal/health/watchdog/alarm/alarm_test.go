package alarm

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var (
	states   = []string{Inactive: "inactive", Unconfirmed: "unconfirmed", Pending: "pending", Firing: "firing", Suppressed: "suppressed"}
	probings = []string{Repeat: "repeat", DryRun: "dry-run", Passive: "passive"}
	results  = []string{Failed: "failed", Passed: "passed", Inconclusive: "inconclusive", WritesFail: "writes-fail", Rejected: "rejected"}
)

// origin is when each alarm is created. The output counts from there.
const origin Ticks = 1000

// script is the host of an alarm.
type script struct {
	*datadriven.TestData
	t     *testing.T
	alarm Alarm
	now   Ticks
	shown string
	out   strings.Builder
}

// TestScenarios has the commands "new probing=", and "run for=", which lets seconds pass and prints
// each change. The other arguments of run say what happens in each second:
//
//	failing, rejected  a call ends so, after took= seconds
//	others             another client succeeds
//	down, listed       there is a wider outage, or another problem with the same cause
//	unlisted           that problem has ended, which proves nothing
//	probe=             the result of a probe that is due
//	slow               that probe is slow
func TestScenarios(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		var s script
		datadriven.RunTest(t, path, func(t *testing.T, td *datadriven.TestData) string {
			s.t, s.TestData = t, td
			s.out.Reset()
			if td.Cmd == "new" {
				s.now, s.shown = origin, states[Unconfirmed]
				s.alarm = New(s.now, Probing(s.choice("probing", probings)))
				return ""
			}
			var length Ticks
			td.ScanArgs(t, "for", &length)
			for end := s.now + length; s.now < end && s.alarm.State() != Inactive; s.now++ {
				s.step()
				s.printChange()
			}
			return s.out.String()
		})
	})
}

func (s *script) choice(key string, names []string) int {
	var name string
	s.ScanArgs(s.t, key, &name)
	require.Contains(s.t, names, name)
	return slices.Index(names, name)
}

func (s *script) step() {
	var took Ticks
	s.MaybeScanArgs(s.t, "took", &took)
	for _, arg := range s.CmdArgs {
		switch arg.Key {
		case "failing":
			s.alarm.CallFailed(s.now, s.now-took)
		case "rejected":
			s.alarm.CallRejected(s.now, s.now-took)
		case "others":
			s.alarm.Probed(s.now, s.now, Passed)
		case "down":
			s.alarm.Excuse(s.now)
		case "unlisted":
			s.alarm.Unsuppress(s.now)
		case "listed":
			s.alarm.Suppress(s.now)
		}
	}
	if s.alarm.Tick(s.now) {
		s.probe()
	}
}

func (s *script) probe() {
	began, result := s.now, Timed
	if s.HasArg("slow") {
		began -= Slow
	}
	if s.alarm.probing != Passive {
		result = Result(s.choice("probe", results))
	}
	s.alarm.Probed(s.now, began, result)
}

func (s *script) printChange() {
	state := states[s.alarm.State()]
	if s.alarm.State() == Firing {
		state += fmt.Sprint(" since ", s.alarm.Since()-origin)
		if s.alarm.NeedsWrite() {
			state += ", until a write succeeds"
		}
	}
	if state != s.shown {
		s.shown = state
		fmt.Fprintf(&s.out, "%d: %s\n", s.now-origin, state)
	}
}

func TestRequestsAreProbedOnlyAroundAProblem(t *testing.T) {
	a := New(0, Passive)
	var probed []Ticks
	for now := range Retention {
		if now <= Grace {
			a.CallFailed(now, now)
		}
		if a.Tick(now) {
			probed = append(probed, now)
			a.Probed(now, now, Timed)
		}
	}
	require.Equal(t, []Ticks{30, 35, 40, 45, 50}, probed)
}

func TestProbeDuringAnotherProblemDoesNotOutlastIt(t *testing.T) {
	a := New(Grace, Passive)
	a.CallFailed(Grace, 0)
	a.Suppress(Grace)
	now := Grace
	for _, want := range []State{Suppressed, Suppressed, Firing} {
		now += Interval
		a.Probed(now, now-Slow, Timed)
		require.Equal(t, want, a.State())
	}
}
