// Package assess decides what is safe. [Assess] turns observations and the stored state into a
// [Verdict], which every command, exit code, log line, metric and probe only presents.
//
// These invariants hold:
//
//  1. The package is pure. It does no I/O, reads no clock, and changes none of its inputs. What it
//     must remember is in the previous verdict.
//  2. A topic or group that depends on an unknown fact is not safe, and is not finished.
//  3. The times up to which the records and the commits are complete advance only on known facts. So
//     whatever stays unknown, or is not copied, shows as lag, and is unhealthy after [MaxLag].
//  4. These times go back if the target loses what it had.
//  5. Each problem has a kind and names one topic, partition or group. None hides another.
//
// The scenarios in testdata show the verdicts.
package assess

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// MaxLag is how far a copy may fall behind, and how long a fact may be unknown, before a run is unhealthy.
const MaxLag = time.Minute

// Input is everything that a verdict depends on.
type Input struct {
	*observe.Snapshot
	// Earlier, unless nil, is a snapshot with which the source is compared to find its active clients.
	Earlier *observe.Snapshot
	// Previous is the last verdict of the same operation, or nil.
	Previous *Verdict
	Options  pair.Options
	// Approving says that the verdict approves a switch, so that selecting nothing is an error.
	Approving bool
	// Differences are those that a command has found, or that the replica has reported to it.
	Differences []Problem
	// Run is nil for a command that does not copy. That has the problems that a run has stored.
	Run *Run
}

// Run is what a run knows beside its observations.
type Run struct {
	Following, Finishing bool
	// Removes says that it deletes the commits that the source has deleted.
	Removes bool
	// Findings are about the run's own actions.
	Findings []Finding
	// Differences are those that [Reconcile] has found last, in a comparison that began at Compared.
	Differences []Problem
	Compared    time.Time
	// UnknownTimeout is how long a fact may be unknown for a temporary reason before that is an error.
	UnknownTimeout time.Duration
	// Gate, unless nil, is the mark that commits wait for.
	Gate *observe.Mark
	// Wait, unless nil, says how long topics must have been quiet.
	Wait *Wait
}

// Verdict says what is safe, how recent the copy is, and what is wrong with it.
type Verdict struct {
	// Time is when the observations began.
	Time   time.Time
	Topics []Topic
	Groups []Group
	// Commits is when the source had only the commits that the target has. It is zero if that is unknown.
	Commits time.Time
	// Compared is when a run last began to compare the settings.
	Compared time.Time
	// RecordsCompared is the time as of which a run has compared all records. It is zero if none has.
	RecordsCompared time.Time
	// LeftOut lists what is not copied on purpose.
	LeftOut []string
	// Problems are those of all topics and groups, and those that belong to none.
	Problems []Problem
	// Findings are the problems that have a severity, and the findings of the run, errors first.
	Findings []Finding

	// general are the errors that do not show in the state of one topic or group.
	general []Finding
}

// assessor holds one call of Assess.
type assessor struct {
	Input
	run Run // zero for a command
	// topics are the verdicts so far, and previous those of the previous verdict, by name.
	topics, previous map[string]*Topic
	// problems are those of no topic or group.
	problems []Problem
	// unreliable has the topics that no group can depend on.
	unreliable map[string]bool
	// hidden are the topics that the source does not describe.
	hidden []string
	// recreated are the topics whose copy is that of a deleted topic.
	recreated []*observe.Topic
	// readersOf has the groups with offsets for each topic, and onSource those that are active on the source.
	readersOf map[string][]*observe.Group
	onSource  map[string]bool
	// leftovers are the copied commits that the source has deleted, by topic and by the subject of their group, if they are to be removed.
	leftovers map[string]observe.Commit
}

// Assess returns the verdict on a snapshot.
func Assess(in Input) *Verdict {
	a := &assessor{Input: in, topics: map[string]*Topic{}, previous: map[string]*Topic{}}
	if in.Run != nil {
		a.run = *in.Run
	}
	if in.Previous == nil {
		a.Previous = &Verdict{}
	}
	for i, t := range a.Previous.Topics {
		a.previous[t.Name] = &a.Previous.Topics[i]
	}
	v := &Verdict{Time: in.Began, Compared: a.run.Compared, Topics: make([]Topic, len(in.Topics)), Groups: []Group{}}
	for i, t := range in.Topics {
		a.topics[t.Name] = &v.Topics[i]
		v.Topics[i] = Topic{Name: t.Name, Finished: t.Finished(), copy: t.State}
	}
	v.RecordsCompared, _ = time.Parse(time.RFC3339, in.State.Notes[state.RecordsCompared])
	if in.TargetOnly {
		v.LeftOut = strings.FieldsFunc(in.State.Notes[state.LeftOut], func(r rune) bool { return r == '\n' })
		a.withoutSource()
	} else {
		v.LeftOut = in.Scope.LeftOut(in.Source, in.Options)
		a.withSource(v)
	}
	a.collect(v)
	return v
}

func (a *assessor) withSource(v *Verdict) {
	a.indexGroups()
	a.commits()
	for _, t := range a.Topics {
		a.topic(t, a.topics[t.Name])
	}
	a.unreliable = having(v.Topics, Recreated, Stopped, Stale, Unknown)
	for _, g := range a.Groups {
		v.Groups = append(v.Groups, a.group(g))
	}
	v.Commits = a.commitsAsOf()
	a.selection()
	a.listing()
	a.heldCommits()
	a.access()
	a.problems = slices.Concat(a.problems, a.run.Differences, a.Differences)
}

// collect gathers the problems and the findings.
func (a *assessor) collect(v *Verdict) {
	v.Problems = slices.Clone(a.problems)
	for _, t := range v.Topics {
		v.Problems = append(v.Problems, t.Problems...)
	}
	for _, g := range v.Groups {
		v.Problems = append(v.Problems, g.Problems...)
	}
	var all Findings
	all.Put(slices.Concat(FindingsOf(v.Problems), a.run.Findings)...)
	v.Findings = all.Sorted()
	v.general = slices.DeleteFunc(slices.Concat(FindingsOf(a.problems), a.run.Findings), func(f Finding) bool { return f.Severity != Error })
}

// Counts are the numbers of errors, of differences, and of topics and groups with problems.
type Counts struct{ Errors, Differences, StaleTopics, VanishedTopics, UnknownTopics, UnknownGroups, SkippedGroups int }

// Count returns the counts at a time. Nothing is known of any topic once the verdict is older than MaxLag.
func (v *Verdict) Count(now time.Time) Counts {
	one := func(problems []Problem, kind Kind) int {
		return min(1, count(problems, func(p Problem) bool { return p.Kind == kind && p.Severity != "" }))
	}
	n := Counts{
		Errors:         count(v.Findings, func(f Finding) bool { return f.Severity == Error }),
		Differences:    count(v.Problems, func(p Problem) bool { return p.Kind == Vanished || p.Kind == Differs }),
		VanishedTopics: count(v.Problems, func(p Problem) bool { return p.Kind == Vanished }),
	}
	for _, t := range v.Topics {
		n.StaleTopics, n.UnknownTopics = n.StaleTopics+one(t.Problems, Stale), n.UnknownTopics+one(t.Problems, Unknown)
	}
	for _, g := range v.Groups {
		n.UnknownGroups, n.SkippedGroups = n.UnknownGroups+one(g.Problems, Unknown), n.SkippedGroups+one(g.Problems, Skipped)
	}
	if now.Sub(v.Time) > MaxLag {
		n.UnknownTopics = len(v.Topics)
	}
	return n
}

func count[T any](all []T, counts func(T) bool) (n int) {
	for _, item := range all {
		if counts(item) {
			n++
		}
	}
	return n
}

// Has reports whether anything has a problem of a kind.
func (v *Verdict) Has(kind Kind) bool {
	return slices.ContainsFunc(v.Problems, func(p Problem) bool { return p.Kind == kind })
}

// Waiting reports whether a fact is unknown, and the run still expects to learn it.
func (v *Verdict) Waiting() bool {
	return slices.ContainsFunc(v.Problems, func(p Problem) bool { return p.Temporary && p.Severity != Error })
}

// News returns the findings of the problems that an earlier verdict, which may be nil, did not report.
func (v *Verdict) News(earlier *Verdict) []Finding {
	known := map[Problem]bool{}
	if earlier != nil {
		for _, p := range earlier.Problems {
			known[p.identity()] = true
		}
	}
	return FindingsOf(slices.DeleteFunc(slices.Clone(v.Problems), func(p Problem) bool { return known[p.identity()] }))
}

// Safe reports whether all clients can switch to the target.
func (v *Verdict) Safe() bool {
	return !HasErrors(v.Findings) && !slices.ContainsFunc(v.Topics, func(t Topic) bool { return !t.Safe }) &&
		!slices.ContainsFunc(v.Groups, func(g Group) bool { return !g.Safe })
}

// The steps of a cut-over.
const (
	StepConsumers = "consumers"
	StepFinish    = "finish"
	StepProducers = "producers"
)

// ReadyFor returns nil if it is safe to switch the consumers, to finish, or to start the producers on the target.
func (v *Verdict) ReadyFor(step string) error {
	var reasons []string
	for _, t := range v.Topics {
		complete := t.State == "finished" || step == StepFinish && (t.State == "copied" || t.State == "finishing")
		if step != StepConsumers && !complete || t.hidden {
			reasons = append(reasons, fmt.Sprintf("the topic %s is in the state %q", t.Name, t.State))
		} else if p, refused := t.Refusal(); step == StepFinish && refused && p.Kind != Commits { // finish copies the commits
			reasons = append(reasons, t.Name+": "+p.Message)
		}
	}
	for _, g := range v.Groups {
		if step != StepFinish && (!g.Safe || g.needsFinish) || g.State == "unknown" {
			reasons = append(reasons, fmt.Sprintf("the group %s is in the state %q: %s", g.Name, g.State, g.Detail))
		}
	}
	return because(reasons, v.general)
}

// Healthy returns nil if everything is being copied, and nothing is more than MaxLag behind at a time.
func (v *Verdict) Healthy(now time.Time) error {
	var reasons []string
	for _, t := range v.Topics {
		if !t.Finished && now.Sub(t.Complete) > MaxLag {
			reasons = append(reasons, fmt.Sprintf("the topic %s is more than a minute behind", t.Name))
		}
	}
	if now.Sub(v.Commits) > MaxLag {
		reasons = append(reasons, "the commits are more than a minute behind")
	}
	if len(reasons) == 0 && !HasErrors(v.Findings) {
		return nil
	}
	// The warnings about what is not being copied explain the lag.
	explains := func(p Problem) bool { return slices.Contains([]Kind{Unknown, Transaction, Held, Skipped}, p.Kind) }
	causes := FindingsOf(slices.DeleteFunc(slices.Clone(v.Problems), func(p Problem) bool { return p.Severity != Warning || !explains(p) }))
	return because(reasons, slices.Concat(slices.DeleteFunc(slices.Clone(v.Findings), func(f Finding) bool { return f.Severity != Error }), causes))
}

// because returns an error with all reasons and findings, or nil if there are none.
func because(reasons []string, findings []Finding) error {
	for _, f := range findings {
		reasons = append(reasons, f.Subject+": "+f.Message)
	}
	if len(reasons) == 0 {
		return nil
	}
	return errors.New(strings.Join(reasons, "; "))
}
