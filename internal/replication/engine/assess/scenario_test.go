package assess_test

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A scenario file asks for verdicts on a migration with the same offsets:
//
//	status|follow|finish|promote [after=10s] [accept=stale] [wait] [gaps=(orders:5s)] [restart]
//
// follow and finish continue from their last verdict, unless they restart. The lines below a command
// change the facts first. They last until they are set to "ok".
//
//	orders/0 end=10 [stable=8] copied=10 [source=offline] [target=offline] [fault=unchecked|denied|refused]
//	orders [source=denied|deleted|recreated] [configs=denied] [retention.bytes=100] [bytes=500|unknown] [on=iggy] [unread=2h]
//	group:billing [orders/0=SOURCE,TARGET] [members=source|target] [read=denied|loading]
//	groups list=loading
//	store stale|doubt|compared|stop orders/0, store complete|promoted orders, store commit orders/0 billing 4
//	mark        commits now wait for the present ends
func TestScenarios(t *testing.T) {
	datadriven.Walk(t, "testdata/scenarios", func(t *testing.T, path string) {
		w := &world{t: t, now: time.UnixMilli(1_700_000_000_000), facts: map[string]settings{}}
		w.store(&state.Claim{SameOffsets: true})
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			var after time.Duration
			d.MaybeScanArgs(t, "after", &after)
			for line := range strings.Lines(d.Input) {
				w.change(strings.Fields(line))
			}
			w.now = w.now.Add(after)
			return w.assess(d)
		})
	})
}

// settings are those of one object. Each has the time at which it was set.
type settings map[string]observe.Fact[string]

func (s settings) int(name string) int64 {
	n, _ := strconv.ParseInt(s[name].Value, 10, 64)
	return n
}

// certainty is unknown if the setting names a failure.
func (s settings) certainty(name string, now time.Time) observe.Certainty {
	reasons := map[string]error{"offline": kerr.LeaderNotAvailable, "loading": kerr.CoordinatorLoadInProgress, "denied": kerr.TopicAuthorizationFailed, "unknown": kerr.UnknownServerError}
	if reason := reasons[s[name].Value]; reason != nil {
		return observe.Certainty{Since: s[name].Since, Err: failure{s[name].Value, reason}}
	}
	return observe.Certainty{Presence: observe.Present, Since: now}
}

// failure is an error of Kafka with a short text.
type failure struct {
	text string
	code error
}

func (f failure) Error() string { return f.text }
func (f failure) Unwrap() error { return f.code }

type world struct {
	t     *testing.T
	now   time.Time
	log   state.Log
	facts map[string]settings

	gate     *observe.Mark
	earlier  *observe.Snapshot
	previous *assess.Verdict
}

func (w *world) store(entries ...state.Entry) {
	require.NoError(w.t, w.log.AppendDerived(w.t.Context(), entries...))
}

func partitionOf(name string) (p cluster.Partition, is bool) {
	topic, index, is := strings.Cut(name, "/")
	n, _ := strconv.ParseInt(index, 10, 32)
	return cluster.Partition{Topic: topic, Index: int32(n)}, is
}

func (w *world) change(words []string) {
	switch words[0] {
	case "store":
		w.storeLine(words[1], words[2], words[3:])
		return
	case "mark":
		w.gate = &observe.Mark{TakenAt: w.now, Ends: map[cluster.Partition]int64{}}
		for name, s := range w.facts {
			if p, is := partitionOf(name); is {
				w.gate.Ends[p] = s.int("end")
			}
		}
		return
	}
	if w.facts[words[0]] == nil {
		w.facts[words[0]] = settings{}
	}
	s := w.facts[words[0]]
	for _, word := range words[1:] {
		name, value, _ := strings.Cut(word, "=")
		if s[name] = observe.PresentFact(value, w.now); value == "ok" {
			delete(s, name)
		}
	}
	if p, is := partitionOf(words[0]); is {
		if w.log.State.Topics[p.Topic] == nil {
			w.store(&state.Adopt{Topic: p.Topic})
		}
		if w.log.State.Partition(p) == nil {
			w.store(&state.Begin{Partition: p, UnixMs: w.now.UnixMilli()})
		}
		w.log.State.Partition(p).SetMirrorBounds(0, s.int("copied"))
	}
}

func (w *world) storeLine(what, subject string, more []string) {
	p, _ := partitionOf(subject)
	if what == "complete" || what == "promoted" {
		for index, copied := range w.log.State.Topics[subject].Partitions {
			w.store(&state.ConfirmedEnd{Partition: cluster.Partition{Topic: subject, Index: index}, End: copied.TargetEnd})
		}
	}
	switch what {
	case "stale":
		w.store(&state.Stale{Partition: p})
	case "doubt":
		w.store(&state.KeyStatus{Partition: p})
	case "compared":
		w.store(&state.KeyStatus{Partition: p, KnownAtMs: w.now.UnixMilli()})
	case "stop":
		w.store(&state.Stop{Partition: p, Reason: "the source has lost records"})
	case "complete":
		w.store(&state.RecordsAsOf{Topic: subject, UnixMs: w.now.UnixMilli()}, &state.CommitStatus{Topic: subject, AsOfMs: w.now.UnixMilli()})
	case "promoted":
		w.store(&state.Finish{Topic: subject, Finished: true, FullyFinished: true})
	case "commit":
		offset, _ := strconv.ParseInt(more[1], 10, 64)
		w.store(&state.Commit{Partition: p, Group: more[0], Offset: offset, Confirmed: true})
	default:
		w.t.Fatal("unknown entry ", what)
	}
}

func (w *world) snapshot() *observe.Snapshot {
	s := &observe.Snapshot{State: &w.log.State, SameOffsets: true, BeganAt: w.now, EndedAt: w.now}
	s.GroupListing.Certainty = w.facts["groups"].certainty("list", w.now)
	for _, name := range slices.Sorted(maps.Keys(s.State.Topics)) {
		if w.facts[name]["source"].Value == "deleted" {
			s.DeletedOnSource = append(s.DeletedOnSource, name)
		} else {
			s.Topics = append(s.Topics, w.topic(name, w.facts[name]))
		}
	}
	for _, key := range slices.Sorted(maps.Keys(w.facts)) {
		if name, is := strings.CutPrefix(key, "group:"); is {
			s.Groups = append(s.Groups, w.group(s, name, w.facts[key]))
		}
	}
	return s
}

func (w *world) topic(name string, facts settings) *observe.Topic {
	t := &observe.Topic{Name: name, Stored: w.log.State.Topics[name], MirrorSource: "source", ActualMirrorSource: observe.PresentFact("source", w.now), Target: observe.PresentFact(cluster.Topic{}, w.now)}
	t.Source.Certainty, t.SourceConfigs.Certainty = facts.certainty("source", w.now), facts.certainty("configs", w.now)
	if facts["source"].Value == "recreated" {
		t.Source.Value.ID = cluster.TopicID{1}
	}
	t.SourceConfigs.Value.Effective = cluster.Configs{"cleanup.policy": "delete", "segment.bytes": "1000", "segment.ms": "60000"}
	for config, value := range facts {
		t.SourceConfigs.Value.Effective[config] = value.Value
	}
	if facts["bytes"].Present() {
		unread, _ := time.ParseDuration(facts["unread"].Value)
		t.Usage = observe.Fact[observe.Usage]{Certainty: facts.certainty("bytes", w.now), Value: observe.Usage{Bytes: facts.int("bytes"), OnIggy: facts["on"].Present(), UnreadAge: unread}}
	}
	for t.Source.Known() && len(t.Partitions) < len(t.Stored.Partitions) {
		p := t.AddPartition()
		s := w.facts[p.Name.String()]
		if p.SourceBounds.Certainty = s.certainty("source", w.now); p.SourceBounds.Known() {
			p.SourceBounds.Value = cluster.Bounds{LastStable: cmp.Or(s.int("stable"), s.int("end")), End: s.int("end")}
		}
		p.TargetBounds = observe.Fact[cluster.Bounds]{Certainty: s.certainty("target", w.now), Value: cluster.Bounds{End: s.int("copied")}}
		switch fault := s["fault"].Value; fault {
		case "":
			p.StopCause = observe.StopCauseFact(nil, w.now)
		case "refused":
			p.StopCause = observe.StopCauseFact(errors.New("the target refuses the records"), w.now)
		case "denied":
			p.StopCause.Certainty = s.certainty("fault", w.now)
		}
	}
	return t
}

func (w *world) group(s *observe.Snapshot, name string, facts settings) *observe.Group {
	g := &observe.Group{Name: name, Certainty: facts.certainty("read", w.now), HasSourceMembers: facts["members"].Value == "source", HasTargetMembers: facts["members"].Value == "target"}
	for _, key := range slices.Sorted(maps.Keys(facts)) {
		at, _ := partitionOf(key)
		p := s.Partition(at)
		if p == nil || !g.Known() {
			continue
		}
		o := observe.Offset{Partition: at, Translated: -1, EverCopied: true, TopicPromoted: p.Topic.Promoted()}
		_, err := fmt.Sscanf(facts[key].Value, "%d,%d", &o.Source.At, &o.Target.At)
		require.NoError(w.t, err)
		if copied := p.Stored(); copied != nil {
			given, _ := copied.CopiedCommits(name)
			if o.BelowLastCopied, o.MissedByPromotion = o.Target.At < given, o.TopicPromoted && !copied.KnewCommitAtPromotion(name, o.Source.At); o.Source.At <= copied.SourcePosition {
				o.Translated = o.Source.At
			}
		}
		o.BeyondSourceEnd = p.SourceBounds.Known() && o.Source.At > p.SourceBounds.Value.End
		g.Offsets = append(g.Offsets, o)
	}
	return g
}

func (w *world) assess(d *datadriven.TestData) string {
	in := assess.Input{Snapshot: w.snapshot()}
	d.MaybeScanArgs(w.t, "accept", &in.Options.AcceptedKinds)
	if d.HasArg("restart") {
		w.previous, w.earlier = nil, nil
	}
	switch d.Cmd {
	case "follow":
		in.PreviousVerdict, in.Run = w.previous, &assess.Run{Purpose: assess.Follow, UnknownTimeout: assess.MaxLag, CommitMark: w.gate}
	case "finish":
		in.PreviousVerdict, in.EarlierSnapshot, in.Run = w.previous, w.earlier, &assess.Run{Purpose: assess.Finish, UnknownTimeout: assess.MaxLag, QuietRule: w.wait(d)}
	case "promote":
		in.TargetOnly = true
	}
	v := assess.Assess(in)
	require.Equal(w.t, v, assess.Assess(in), "the assessment has changed its input")
	if in.Run != nil {
		w.previous, w.earlier = v, in.Snapshot
	}
	return w.format(d.Cmd, v)
}

func (w *world) wait(d *datadriven.TestData) *assess.QuietRule {
	if !d.HasArg("wait") {
		return nil
	}
	wait := &assess.QuietRule{LongestPauses: map[string]time.Duration{}, Min: 2 * time.Second, Max: time.Minute}
	var gaps []string
	d.MaybeScanArgs(w.t, "gaps", &gaps)
	for _, gap := range gaps {
		topic, text, _ := strings.Cut(gap, ":")
		wait.LongestPauses[topic], _ = time.ParseDuration(text)
	}
	return wait
}

func (w *world) age(at time.Time) string {
	if at.IsZero() {
		return "unknown"
	}
	return w.now.Sub(at).String()
}

// format shows what the command presents of a verdict.
func (w *world) format(command string, v *assess.Verdict) string {
	var out strings.Builder
	line := func(words ...any) { out.WriteString(strings.TrimSpace(fmt.Sprintln(words...)) + "\n") }
	safe := map[bool]string{true: "safe", false: "unsafe"}
	for _, t := range v.Topics {
		switch p, refused := t.WhyNotFinish(); {
		case command == "status":
			line(t.Name+":", safe[t.Safe], t.State, t.Detail)
		case command == "follow":
			line(t.Name+": lag", w.age(t.RecordsAsOf))
		case command == "promote":
			line(t.Name+": records", w.age(t.RecordsAsOf), "commits", w.age(t.CommitsAsOf), "limits", t.SafeRetention)
		case refused:
			line(t.Name+": refused,", p.Kind+":", p.Message)
		default:
			line(t.Name + ": finishes")
		}
	}
	switch command {
	case "status":
		for _, g := range v.Groups {
			line("group", g.Name+":", safe[g.Safe], g.State, g.Detail)
		}
		steps := []string{assess.StepConsumers, assess.StepFinish, assess.StepProducers}
		line("all:", safe[v.Safe()], "ready for", slices.DeleteFunc(steps, func(step string) bool { return v.ReadyFor(step) != nil }))
	case "follow":
		line("commits: lag", w.age(v.CommitsAsOf))
		line("healthy:", v.Healthy(w.now) == nil, fmt.Sprintf("%+v", v.Count(w.now)))
	}
	for _, f := range v.Findings {
		line(f.Severity+":", f.Subject+":", f.Message)
	}
	return out.String()
}

func TestChangingProblemIsReportedOnce(t *testing.T) {
	verdict := func(held int64) *assess.Verdict {
		present, absent := observe.Certainty{Presence: observe.Present}, observe.Certainty{Presence: observe.Absent}
		topic := &observe.Topic{Name: "orders", TargetOffsetCount: held}
		topic.Source.Certainty, topic.Target.Certainty, topic.ActualMirrorSource.Certainty = present, present, absent
		return assess.Assess(assess.Input{Snapshot: &observe.Snapshot{State: &state.State{}, Topics: []*observe.Topic{topic}}})
	}
	require.Len(t, verdict(1).NewFindings(nil), 1)
	require.Empty(t, verdict(2).NewFindings(verdict(1)))
	require.Len(t, verdict(2).Findings, 1)
	require.Contains(t, verdict(2).Findings[0].Message, "2 offsets")
}
