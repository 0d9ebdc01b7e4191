package partition

import (
	"cmp"
	"fmt"
	"math"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A script tells the story of one partition. The command "run" begins a new run with the stored state of the
// last one, and "then" continues it:
//
//	run [translated] [compacted] [positions|undecided] [no-epochs] [follow]
//
// Each line below a command is an event, with the arguments that story.event reads, or "sleep DURATION". The arguments
// start, stable, end and epoch change the source's bounds, which last. The output has each event's actions, and the
// copy's status if that has changed. Tombstones are kept for 20 seconds, and the timeout is a minute.
func TestScenarios(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		s := &story{t: t, now: time.UnixMilli(1_700_000_000_000)}
		s.store(&state.Adopt{Topic: orders.Topic}, &state.Begin{Partition: orders, UnixMs: 1})
		datadriven.RunTest(t, path, func(_ *testing.T, d *datadriven.TestData) string {
			if d.Cmd == "run" {
				s.begin(d)
			}
			var out strings.Builder
			for line := range strings.Lines(d.Input) {
				if effects := s.step(strings.Fields(line)); len(effects) > 0 {
					fmt.Fprintf(&out, "%s: %s\n", strings.TrimSpace(line), strings.Join(effects, "; "))
				}
			}
			return out.String()
		})
	})
}

var orders = cluster.Partition{Topic: "orders"}

// story is a host without I/O.
type story struct {
	t       *testing.T
	now     time.Time
	log     state.Log
	source  cluster.Bounds
	cleanup Cleanup
	follow  bool
	copy    *Machine
	batch   state.Batch // the last
	shown   string      // the last status
}

func (s *story) store(entries ...state.Entry) {
	require.NoError(s.t, s.log.AppendDerived(s.t.Context(), entries...))
}

func (s *story) begin(d *datadriven.TestData) {
	ref := cluster.Ref{Partition: orders}
	config := Config{Source: ref, Target: ref, Stored: s.log.State.Partition(orders), Timeout: time.Minute}
	if !d.HasArg("translated") {
		config.MirrorSource = "source"
	}
	if d.HasArg("no-epochs") {
		s.source.LeaderEpoch = -1
	}
	content := OrdinaryRecords
	if d.HasArg("positions") {
		content = Checkpoints
	} else if d.HasArg("undecided") {
		content = Undecided
	}
	s.follow, s.shown = d.HasArg("follow"), ""
	s.cleanup = Cleanup{Compacts: d.HasArg("compacted"), TombstoneRetention: 20 * time.Second}
	s.copy = New(s.now, config, s.source, content)
	s.copy.Step(s.now, Observed{s.now, s.source, s.cleanup})
	if s.cleanup.Compacts {
		s.copy.Step(s.now, CompactionNoted{math.MaxInt64})
	}
}

// arguments are the words of a line, as NAME or NAME=NUMBER.
type arguments map[string]int64

func (a arguments) has(name string) bool {
	_, given := a[name]
	return given
}

// failure is an error of Kafka with a short text.
type failure struct {
	text  string
	cause error
}

func (f failure) Error() string { return f.text }
func (f failure) Unwrap() error { return f.cause }

// err returns the error that an argument names.
func (a arguments) err() error {
	for name, cause := range map[string]error{
		"timeout": kerr.RequestTimedOut, "fenced": kerr.FencedLeaderEpoch, "range": kerr.OffsetOutOfRange, "throttled": cluster.ErrThrottled,
		"full": kerr.KafkaStorageError, "refused": kerr.PolicyViolation, "no-topic": cluster.ErrNoTopic, "lost": nil,
	} {
		if a.has(name) {
			return failure{name, cause}
		}
	}
	return nil
}

func (s *story) parse(words []string) arguments {
	a := arguments{}
	for _, word := range words {
		name, value, _ := strings.Cut(word, "=")
		n, err := strconv.ParseInt(cmp.Or(value, "0"), 10, 32)
		require.NoError(s.t, err)
		a[name] = n
		switch name {
		case "start":
			s.source.Start = n
		case "end":
			s.source.LastStable, s.source.End = n, n
		case "stable":
			s.source.LastStable = n
		case "epoch":
			s.source.LeaderEpoch = int32(n)
		case "keep-seconds":
			s.cleanup.TombstoneRetention = time.Duration(n) * time.Second
		}
	}
	return a
}

func (s *story) event(name string, a arguments) Event {
	p := s.copy.Stored
	if name == "Batched" {
		s.batch = state.Batch{SourceRanges: []state.OffsetRange{{Offset: p.SourcePosition, Count: a["to"] - p.SourcePosition}}, NextPosition: a["to"]}
	}
	var tail observe.TargetTail
	if a.has("first-pending") {
		tail.FoundBatch = &state.Copied{Partition: orders, Batch: p.PendingBatches[0], BaseOffset: p.TargetEnd}
	}
	if a.has("foreign") {
		tail.StopCause = observe.ErrForeignRecords
	}
	for _, e := range []Event{
		Observed{s.now, s.source, s.cleanup}, Aimed{s.source.End}, Resumed{}, Released{a["below"]}, CompactionNoted{a["below"]},
		Polled{}, Checked{s.source, observe.TailCheck{StopCause: a.err(), Inconclusive: a.has("unsure")}}, SourceFailed{a.err()},
		Fetched{s.now, s.source.LastStable, a.has("old-broker")}, Sampled{a.has("position")}, FoundNothing{s.source.LastStable, a.has("crowded")},
		FetchFailed{cluster.Failure{Side: "source", Err: a.err(), Served: s.now}}, OutOfRange{s.source},
		Packed{a.has("gap")}, TooLarge{200, 100}, Imported{a.err()}, SkipsJudged{},
		TargetListed{cluster.Bounds{Start: a["from"], End: a["to"]}}, TailRead{tail, a["to"]}, TailUnreadable{a.err()},
		Batched{s.batch, a.has("gap")}, Advanced{a["to"], a.has("gap")}, Produced{s.batch, cluster.Written{BaseOffset: a["base"], Err: a.err()}},
		Resolved{Tail: tail, SendErr: a.err()}, ComparingKeys{}, KeysCompared{a["different"]}, KeysNotCompared{a.err()},
	} {
		if reflect.TypeOf(e).Name() == name {
			return e
		}
	}
	s.t.Fatalf("unknown event %s", name)
	return nil
}

func (s *story) step(words []string) (effects []string) {
	if words[0] == "sleep" {
		d, err := time.ParseDuration(words[1])
		require.NoError(s.t, err)
		s.now = s.now.Add(d)
	} else {
		effects = s.handle(words[0], s.parse(words[1:]))
	}
	if status := s.status(); status != s.shown {
		s.shown = status
		effects = append(effects, status)
	}
	return effects
}

func (s *story) handle(name string, a arguments) (effects []string) {
	actions := s.copy.Step(s.now, s.event(name, a))
	s.store(actions.Entries...)
	for _, e := range actions.Entries {
		effects = append(effects, "store "+describe(e))
	}
	if actions.NextStep == MoveToMirrorEnd {
		s.copy.Stored.SetMirrorBounds(0, a["to"])
	} else if actions.NextStep != "" {
		effects = append(effects, string(actions.NextStep))
	}
	if actions.LastingErr != nil {
		effects = append(effects, fmt.Sprintf("report %q", actions.LastingErr))
	}
	return effects
}

func describe(e state.Entry) string {
	switch e := e.(type) {
	case *state.KeyStatus:
		if e.KnownAtMs == 0 {
			return "that the keys are unknown"
		}
		return "that the keys are equal"
	case *state.Note:
		return "a note"
	}
	return reflect.TypeOf(e).Elem().Name()
}

func (s *story) status() string {
	c := s.copy
	status := fmt.Sprintf("%s at %d", c.State(), c.Stored.SourcePosition)
	add := func(holds bool, text string) {
		if holds {
			status += ", " + text
		}
	}
	add(c.CheckedAndRunning() && !c.StoppedOrCaughtUp(), fmt.Sprint("goal ", c.ReadableAim()))
	add(c.WaitsForTransaction(s.now), "held up")
	add(c.KeyComparisonDue(s.follow), "keys due")
	add(c.NeedsSample(), "needs a sample")
	add(c.TargetFull(), "target full")
	add(c.UnjudgedSkipCount() > 0, fmt.Sprint(c.UnjudgedSkipCount(), " skipped"))
	add(c.StopCause(s.now, s.now).Err != nil, "failing")
	add(c.StopErr() != nil, fmt.Sprint("because: ", c.StopErr()))
	return "[" + status + "]"
}
