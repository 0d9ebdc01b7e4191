package journal

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"
)

var actionNames = []string{
	endRound: "end", doCommit: "commit", doRenew: "renew", doRenewAlone: "renew-alone", doRepair: "repair", doResend: "resend",
	doCompact: "compact", doCopy: "copy", doSeal: "seal", doCommitWithMark: "commit-with-mark", doMark: "mark", doCollect: "collect",
}

// TestNextScenarios has these commands:
//
//	set [fact[=false]]... [records=] [bytes=] [pairs=] [pair-bytes=] [lease-time=] [took=] [unlisted]
//	sleep for=
//	round [chunks=] [changes=] [fail=] [short=]
//
// Time passes only by sleep, and by took for each request. A round prints its actions, each with the time
// at which it begins. Its compaction has chunks of content, and of changes. The first action that is named
// in fail gets an error, and the first in short finds the log short.
func TestNextScenarios(t *testing.T) {
	datadriven.Walk(t, "testdata/next", func(t *testing.T, path string) {
		origin := time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)
		o := Options{}.withDefaults()
		s := &scenario{origin: origin, now: origin, situation: situation{
			floor: size{o.FloorRecords, o.FloorBytes}, renewal: renewal{interval: o.Renew, wrote: origin, timed: timedLease{granted: origin}},
		}}
		datadriven.RunTest(t, path, func(t *testing.T, td *datadriven.TestData) string {
			switch td.Cmd {
			case "set":
				s.set(t, td)
			case "sleep":
				var d time.Duration
				td.ScanArgs(t, "for", &d)
				s.now = s.now.Add(d)
			case "round":
				return s.round(t, td)
			default:
				td.Fatalf(t, "unknown command")
			}
			return ""
		})
	})
}

// scenario stands for the loop and the server.
type scenario struct {
	situation
	origin, now time.Time
	took        time.Duration
	busy        bool    // commits are always waiting
	copies      []stage // after each doCopy that is left
	repairing   bool
}

func (s *scenario) set(t *testing.T, td *datadriven.TestData) {
	facts := map[string]*bool{
		"busy": &s.busy, "stopping": &s.stopping, "slow": &s.slow, "short": &s.short, "obsolete": &s.obsolete, "damaged": &s.damaged,
		"garbage": &s.garbage, "sends-held": &s.renewal.untimed.sendsHeld, "reconnected": &s.renewal.untimed.reconnected,
	}
	sizes := map[string]*int64{"records": &s.log.records, "bytes": &s.log.bytes, "pairs": &s.content.records, "pair-bytes": &s.content.bytes}
	for _, arg := range td.CmdArgs {
		switch key := arg.Key; {
		case facts[key] != nil:
			*facts[key] = len(arg.Vals) == 0 || arg.Vals[0] != "false"
		case sizes[key] != nil:
			td.ScanArgs(t, key, sizes[key])
		case key == "took":
			td.ScanArgs(t, key, &s.took)
		case key == "lease-time":
			td.ScanArgs(t, key, &s.renewal.timed.duration)
			s.renewal.mode = Timed
			s.renewal.interval = Options{Mode: Timed, LeaseTime: s.renewal.timed.duration}.withDefaults().Renew
		case key == "unlisted":
			s.renewal.untimed.unlisted = s.now
		default:
			td.Fatalf(t, "unknown argument %s", key)
		}
	}
}

func (s *scenario) round(t *testing.T, td *datadriven.TestData) string {
	var fail, short string
	chunks, changes := 1, 0
	td.MaybeScanArgs(t, "fail", &fail)
	td.MaybeScanArgs(t, "short", &short)
	td.MaybeScanArgs(t, "chunks", &chunks)
	td.MaybeScanArgs(t, "changes", &changes)
	var out strings.Builder
	for s.progress = (progress{}); ; {
		if s.last, s.turn = next(s.situation, s.now); s.last == endRound {
			require.Empty(t, fail+short, "the round has no such action")
			return out.String()
		}
		require.Less(t, out.Len(), 10_000, "the round does not end")
		name := actionNames[s.last]
		fmt.Fprintf(&out, "%v: %s", s.now.Sub(s.origin), name)
		switch s.failed = name == fail || name == short; name {
		case fail:
			fail = ""
			out.WriteString(", which fails")
			s.fail()
		case short:
			short, s.short, s.unfinished = "", true, s.unfinished || s.last != doSeal && s.last != doMark
			out.WriteString(", which finds the log short")
			s.fail()
		default:
			s.succeed(chunks, changes)
		}
		out.WriteString("\n")
	}
}

func (s *scenario) fail() {
	s.now = s.now.Add(s.took)
	switch {
	case s.last == doCollect:
		s.collectAfter = s.now.Add(retryAfter)
	case s.last == doCommitWithMark && !s.short:
		return
	case s.repairing:
		s.short = true
	case s.stage != notCompacting && !s.unfinished:
		s.compactAfter, s.garbage = s.now.Add(retryAfter), true
	}
	s.stage, s.repairing = notCompacting, false
}

func (s *scenario) succeed(chunks, changes int) {
	began := s.now
	switch s.last {
	case doCommit:
		if s.unfinished = s.busy && s.short; !s.busy || s.short {
			return
		}
		fallthrough
	case doRenew, doResend, doCommitWithMark:
		s.now, s.unfinished = s.now.Add(s.took), false
		s.renewal.wrote, s.renewal.timed.granted, s.renewal.untimed = s.now, began, untimedLease{}
	case doRenewAlone:
		s.now, s.renewal.timed.granted = s.now.Add(s.took), began
	case doRepair, doCompact:
		s.repairing = s.last == doRepair
		s.stage, s.serving, s.short, s.unfinished = copying, !s.repairing && !s.obsolete, false, s.repairing
		s.copies = nil
		for range 2 + chunks { // the topic and its first record precede the chunks
			s.copies = append(s.copies, copying)
		}
		for range changes {
			s.copies = append(s.copies, catchingUp)
		}
		s.copies = append(s.copies, copied)
	case doCopy:
		s.now, s.stage, s.copies = s.now.Add(s.took), s.copies[0], s.copies[1:]
	case doSeal:
		s.now, s.renewal.timed.granted = s.now.Add(s.took), began
		s.stage, s.log, s.obsolete, s.damaged = sealed, s.content, false, false
	case doMark:
		s.stage, s.repairing, s.garbage, s.renewal.wrote = notCompacting, false, true, s.now
	case doCollect:
		s.now, s.garbage = s.now.Add(s.took), false
	}
}
