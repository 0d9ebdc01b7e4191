// Package assess decides what is safe. [Assess] turns observations and the stored state into a
// [Verdict], which every command, exit code, log line, metric and probe only presents.
//
// # Terms
//
// Package observe defines the basic terms. In short, a run is a process that copies topics from a source cluster to a
// target cluster, and keeps its progress, the state, on the target. A replica here means a run inside the target's gateway.
// A command here means one that is not a run, such as status. A mirror is a copy with the source's offsets. In any other
// copy they are translated. A lost tail is copied records that the source no longer has. This package adds these terms:
//
//	problem  a reason why a topic or group is not safe, or deserves attention; it has a [Kind]
//	finding  a warning or an error for the operator; every problem with a severity is one
//	subject  what a problem or finding is about: a topic, a partition, a group or a kind of object
//	switch   to move clients from the source to the target; safe means that they lose nothing by it
//	mark     the source's log end offsets at one time; a copy that has reached it is at least that recent
//	setting  an ACL, a quota, a user, a config, a topic or a commit
//	owned    said of a setting on the target that a replica has copied, and so may change or remove
//	finish   to open a copy to producers, and give it the source's configs; for a mirror, that is its promotion
//	stale    said of a copy whose keys or records differ from the source's, as after a missed tombstone
//	gate     where a run's commits wait until all mirrors have reached the mark that it took just after reading them
//	holder   a topic or partition that has not reached the gate, and so delays those commits
//	accept   an operator's decision to go on despite a problem or a lost tail
//	note     a named value in the state
//
// # Reading a check
//
// Most checks are methods of assessor, a, which embeds the snapshot. The pointer a.Run describes the run, and is nil in
// a command. Its copy a.run is zero in a command, and so needs no check for nil.
//
// The parameters t, p and g are an observed topic, partition and group, and v is the verdict on it. t.Stored and
// p.Stored() are what the state has about the copy, or nil if there is no copy. Most observations are facts: a fact is
// Present with a Value, or Absent, or not Known. Its Err is the error of a failed read.
//
// # Invariants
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
//
// [Assess] is the place to start. The other entry point is [Reconcile], which decides which settings a run changes.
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

// This file has Assess, which a run calls for each snapshot and a command once, and the questions that callers ask of
// its Verdict. Assess only sets the order of the checks. They are methods of assessor, mainly in topics.go, groups.go
// and notices.go, and each adds problems to a topic, to a group or to the verdict as a whole.

// MaxLag is how far a copy may fall behind, and how long a fact may be unknown, before a run is unhealthy.
const MaxLag = time.Minute

// Input is everything that a verdict depends on.
type Input struct {
	*observe.Snapshot
	// EarlierSnapshot is an older snapshot, or nil. If offsets on the source have changed since then, clients still use it.
	EarlierSnapshot *observe.Snapshot
	// PreviousVerdict is the last verdict of the same operation, or nil.
	PreviousVerdict *Verdict
	Options         pair.Options
	// ApprovesSwitch is true if the verdict is used to approve a switch. Selecting nothing is then an error.
	ApprovesSwitch bool
	// Differences are the settings that a command knows to differ, from its own comparison or the replica's status.
	Differences []Problem
	// Run is nil for a command that does not copy. Its verdict uses the problems that a run has stored instead.
	Run *Run
}

// Run is what a run knows beside its observations.
type Run struct {
	// Following is true if the run keeps copying new records. Finishing is true if it is going to finish the topics.
	Following, Finishing bool
	// RemovesCommits is true if the run deletes from the target the commits that the source has deleted.
	RemovesCommits bool
	// Findings are about the run's own actions.
	Findings []Finding
	// Differences are the settings that differed in the run's last [Reconcile]. SettingsComparedAt is when that
	// comparison began.
	Differences        []Problem
	SettingsComparedAt time.Time
	// UnknownTimeout is how long a fact may be unknown for a temporary reason before that is an error.
	UnknownTimeout time.Duration
	// Gate, unless nil, is the mark that the copy must reach before the run copies the commits that it has read.
	CommitMark *observe.Mark
	// Wait, unless nil, says how long a topic must have received no records before the run finishes it.
	QuietRule *QuietRule
}

// Verdict says what is safe, how recent the copy is, and what is wrong with it.
type Verdict struct {
	// ObservedAt is when the observations began.
	ObservedAt time.Time
	Topics     []Topic
	Groups     []Group
	// CommitsAsOf is the time up to which the target has all of the source's commits. It is zero if that is unknown.
	CommitsAsOf time.Time
	// SettingsComparedAt is when a run last began to compare the settings.
	SettingsComparedAt time.Time
	// RecordsComparedAsOf is the time as of which a run has compared all records. It is zero if none has.
	RecordsComparedAsOf time.Time
	// Exclusions lists what is not copied on purpose.
	Exclusions []string
	// Problems are those of all topics and groups, and those that belong to none.
	Problems []Problem
	// Findings are the problems that have a severity, and the findings of the run, errors first.
	Findings []Finding

	// generalErrors are the errors that belong to no single topic or group. While there is one, ReadyFor refuses every
	// step.
	generalErrors []Finding
}

// assessor holds the input and the intermediate results of one call of Assess.
type assessor struct {
	Input
	run Run // zero for a command
	// topicVerdicts are the verdicts so far, and previousTopics those of the previous verdict, by name.
	topicVerdicts, previousTopics map[string]*Topic
	// generalProblems are those that belong to no single topic or group.
	generalProblems []Problem
	// unreliableTopics is true for the topics whose copy is faulty or unknown, so that no group that reads them is safe.
	unreliableTopics map[string]bool
	// hiddenTopics are the topics that the source does not describe.
	hiddenTopics []string
	// recreatedTopics are the topics whose copy is that of a deleted topic.
	recreatedTopics []*observe.Topic
	// readersOf has, for each topic, the groups with offsets for it. activeOnSource is true for the groups that are
	// still active on the source.
	readersOf      map[string][]*observe.Group
	activeOnSource map[string]bool
	// commitsToRemove are commits that the source has deleted, and whose copies a run has yet to remove from the target.
	// The map has one of them for each affected topic, under its name, and for each affected group, under "group NAME".
	commitsToRemove map[string]observe.Commit
}

// Assess returns the verdict on a snapshot.
func Assess(in Input) *Verdict {
	a := &assessor{Input: in, topicVerdicts: map[string]*Topic{}, previousTopics: map[string]*Topic{}}
	if in.Run != nil {
		a.run = *in.Run
	}
	if in.PreviousVerdict == nil {
		a.PreviousVerdict = &Verdict{}
	}
	for i, t := range a.PreviousVerdict.Topics {
		a.previousTopics[t.Name] = &a.PreviousVerdict.Topics[i]
	}
	v := &Verdict{ObservedAt: in.BeganAt, SettingsComparedAt: a.run.SettingsComparedAt, Topics: make([]Topic, len(in.Topics)), Groups: []Group{}}
	for i, t := range in.Topics {
		a.topicVerdicts[t.Name] = &v.Topics[i]
		v.Topics[i] = Topic{Name: t.Name, Finished: t.Finished(), stored: t.Stored}
	}
	// Until a run has compared all records, the note is missing, and the time stays zero.
	v.RecordsComparedAsOf, _ = time.Parse(time.RFC3339, in.State.Notes[state.RecordsComparedNote])
	if in.TargetOnly { // the source was not asked, so use the list that the last run has stored, one item on each line
		v.Exclusions = strings.FieldsFunc(in.State.Notes[state.ExclusionsNote], func(r rune) bool { return r == '\n' })
		a.assessTargetOnly()
	} else {
		v.Exclusions = in.Scope.Exclusions(in.SourceMetadata, in.Options)
		a.assessBothSides(v)
	}
	a.collect(v)
	return v
}

// assessBothSides makes the checks for a snapshot of both sides. The topics come before the groups, because a group is
// safe only if its topics are. disaster.go has assessTargetOnly.
func (a *assessor) assessBothSides(v *Verdict) {
	a.indexGroups()
	a.checkCommits()
	for _, t := range a.Topics {
		a.assessTopic(t, a.topicVerdicts[t.Name])
	}
	a.unreliableTopics = topicsHaving(v.Topics, Recreated, Stopped, Stale, Unknown) // true for each topic with one of these
	for _, g := range a.Groups {
		v.Groups = append(v.Groups, a.assessGroup(g))
	}
	v.CommitsAsOf = a.commitsAsOf()
	a.checkSelection()
	a.checkGroupListing()
	a.checkHeldCommits()
	a.checkACLsAndQuotas()
	a.generalProblems = slices.Concat(a.generalProblems, a.run.Differences, a.Differences)
}

// collect gathers the problems and the findings.
func (a *assessor) collect(v *Verdict) {
	v.Problems = slices.Clone(a.generalProblems)
	for _, t := range v.Topics {
		v.Problems = append(v.Problems, t.Problems...)
	}
	for _, g := range v.Groups {
		v.Problems = append(v.Problems, g.Problems...)
	}
	var all Findings
	all.Put(slices.Concat(FindingsOf(v.Problems), a.run.Findings)...)
	v.Findings = all.Sorted()
	v.generalErrors = errorsOf(slices.Concat(FindingsOf(a.generalProblems), a.run.Findings))
}

// Counts are the numbers of errors, of differences, and of topics and groups with problems. A topic has vanished if the
// source has deleted it, and a group is skipped if its commits are not copied.
type Counts struct{ Errors, Differences, StaleTopics, VanishedTopics, UnknownTopics, UnknownGroups, SkippedGroups int }

// Count returns the counts at the time now. If the verdict is older than MaxLag by then, all topics count as unknown.
func (v *Verdict) Count(now time.Time) Counts {
	// oneIfAny returns 1 if there is a warning or an error of a kind, and otherwise 0.
	oneIfAny := func(problems []Problem, kind Kind) int {
		return min(1, count(problems, func(p Problem) bool { return p.Kind == kind && p.Severity != "" }))
	}
	n := Counts{
		Errors:         len(errorsOf(v.Findings)),
		Differences:    count(v.Problems, func(p Problem) bool { return p.Kind == DeletedOnSource || p.Kind == Differs }),
		VanishedTopics: count(v.Problems, func(p Problem) bool { return p.Kind == DeletedOnSource }),
	}
	for _, t := range v.Topics {
		n.StaleTopics += oneIfAny(t.Problems, Stale)
		n.UnknownTopics += oneIfAny(t.Problems, Unknown)
	}
	for _, g := range v.Groups {
		n.UnknownGroups += oneIfAny(g.Problems, Unknown)
		n.SkippedGroups += oneIfAny(g.Problems, CommitsSkipped)
	}
	if now.Sub(v.ObservedAt) > MaxLag {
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

// AwaitsRetry reports whether a fact is unknown for a temporary reason, and the run has not given up on it yet.
func (v *Verdict) AwaitsRetry() bool {
	return slices.ContainsFunc(v.Problems, func(p Problem) bool { return p.Retriable && p.Severity != Error })
}

// NewFindings returns the findings that are new since an earlier verdict, which may be nil.
func (v *Verdict) NewFindings(earlier *Verdict) []Finding {
	known := map[Problem]bool{}
	if earlier != nil {
		for _, p := range earlier.Problems {
			known[p.identity()] = true // the identity ignores details that change, such as offsets
		}
	}
	added := slices.DeleteFunc(slices.Clone(v.Problems), func(p Problem) bool { return known[p.identity()] })
	return FindingsOf(added)
}

// Safe reports whether all clients can switch to the target.
func (v *Verdict) Safe() bool {
	unsafeTopic := slices.ContainsFunc(v.Topics, func(t Topic) bool { return !t.Safe })
	unsafeGroup := slices.ContainsFunc(v.Groups, func(g Group) bool { return !g.Safe })
	return !HasErrors(v.Findings) && !unsafeTopic && !unsafeGroup
}

// The steps of a cut-over.
const (
	StepConsumers = "consumers"
	StepFinish    = "finish"
	StepProducers = "producers"
)

// ReadyFor returns nil if it is safe to switch the consumers, to finish, or to start the producers on the target. Every
// step needs all topics to be described by the source, no group to be unknown, and no error in v.generalErrors. Beyond
// that, the steps need the following:
//
//   - StepConsumers: every group can switch.
//   - StepFinish: every topic is copied, finishing or finished, and nothing forbids finishing it.
//   - StepProducers: every topic is finished, and every group can switch.
func (v *Verdict) ReadyFor(step string) error {
	var reasons []string
	for _, t := range v.Topics {
		if t.hiddenBySource || !t.stateAllows(step) {
			reasons = append(reasons, fmt.Sprintf("the topic %s is in the state %q", t.Name, t.State))
			continue
		}
		p, refused := t.WhyNotFinish()
		if step == StepFinish && refused && p.Kind != CommitsBehind { // missing commits do not count: finish copies them
			reasons = append(reasons, t.Name+": "+p.Message)
		}
	}
	for _, g := range v.Groups {
		canSwitch := g.Safe && !g.needsFinish // a Kafka Streams application must also wait until its topics are finished
		if g.State == "unknown" || (step != StepFinish && !canSwitch) {
			reasons = append(reasons, fmt.Sprintf("the group %s is in the state %q: %s", g.Name, g.State, g.Detail))
		}
	}
	return because(reasons, v.generalErrors)
}

// stateAllows reports whether the topic has come far enough for a step of the cut-over.
func (t *Topic) stateAllows(step string) bool {
	switch step {
	case StepConsumers:
		return true
	case StepFinish:
		return t.State == "copied" || t.State == "finishing" || t.State == "finished"
	}
	return t.State == "finished" // StepProducers
}

// Healthy returns nil if the verdict has no errors, and neither records nor commits are more than MaxLag behind at the
// time now. Otherwise its error lists the reasons.
func (v *Verdict) Healthy(now time.Time) error {
	var reasons []string
	for _, t := range v.Topics {
		if !t.Finished && now.Sub(t.RecordsAsOf) > MaxLag {
			reasons = append(reasons, fmt.Sprintf("the topic %s is more than a minute behind", t.Name))
		}
	}
	if now.Sub(v.CommitsAsOf) > MaxLag {
		reasons = append(reasons, "the commits are more than a minute behind")
	}
	if len(reasons) == 0 && !HasErrors(v.Findings) {
		return nil
	}
	// Add the warnings that explain the lag: unknown facts, open transactions, and commits that wait at the gate or are
	// not copied at all.
	var causes []Problem
	for _, p := range v.Problems {
		if p.Severity == Warning && slices.Contains([]Kind{Unknown, TransactionOpen, CommitsHeld, CommitsSkipped}, p.Kind) {
			causes = append(causes, p)
		}
	}
	return because(reasons, slices.Concat(errorsOf(v.Findings), FindingsOf(causes)))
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
