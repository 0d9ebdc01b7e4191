// Package assess decides what is safe while topics and groups are copied from a source cluster to a target cluster.
//
// A run is a process that copies. It stores its progress, called the state, on the target. A command, such as status,
// does not copy. Both get a snapshot of the two clusters from package observe, and pass it to [Assess]. Assess checks each
// topic and then each group, and each check adds the problems that it sees. The resulting [Verdict] says which clients can
// switch to the target without losing anything. Every exit code, log line, metric and probe only presents that verdict.
//
// A run also calls [Reconcile], which decides which ACLs, quotas, users and configs to change on the target.
//
// # Terms
//
//   - A fact is a part of a snapshot. It is Present with a Value, or Absent, or not Known. Err says why a read has failed.
//   - A copy is a topic or partition that a run has begun to copy. Stored is its entry in the state, and is nil until then.
//   - A mirror is a copy with the source's offsets (SameOffsets). Any other copy has translated offsets.
//   - To finish a copy is to open it to producers, and give it the source's configs. A finished mirror is promoted.
//   - A replica is a run inside the target's gateway. It also repeats the source's changes and removals of ACLs, quotas
//     and users.
//   - An item is an ACL, a quota, a user, a config, a topic or a commit. A pair has the Source and the Target version of
//     one item. One of them is nil if that side lacks the item, and Either returns one that is not.
//   - A run owns the target's items that it has copied, or taken over as equal. It leaves the target's other items alone.
//   - A lost tail is copied records that the source no longer has.
//   - A finding is a problem that the operator sees as a warning or an error. Any other problem is silent, but
//     can still keep a topic from being finished.
//
// # Invariants
//
//  1. The package does no I/O, reads no clock, and changes no input. What it must remember is in the previous verdict.
//  2. A topic or group that depends on an unknown fact is not safe, and is not finished.
//  3. The times up to which the target has all records and commits advance only on known facts, and go back if the
//     target loses data. So whatever stays unknown, or is not copied, shows as lag, and is unhealthy after [MaxLag].
//  4. Each problem has a [Kind] and names its subject, such as a topic, a partition or a group. None hides another.
//
// Most checks are methods of assessor, which embeds the [Input]. The scenarios in testdata show their verdicts.
package assess

import (
	"slices"
	"strings"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// Input is everything that a verdict depends on.
type Input struct {
	*observe.Snapshot
	// EarlierSnapshot is an older snapshot, or nil. Offsets that have moved since show that clients still use the source.
	EarlierSnapshot *observe.Snapshot
	// PreviousVerdict is the last verdict of the same operation, or nil.
	PreviousVerdict *Verdict
	Options         pair.Options
	// ApprovesSwitch is true if the verdict is used to approve the clients' switch to the target. It is then an error if
	// the operator's options select no topic.
	ApprovesSwitch bool
	// Differences are the settings that a command knows to differ, from its own comparison or the replica's status.
	Differences []Problem
	// Run is nil for a command that does not copy. Its verdict uses the problems that a run has stored instead.
	Run *Run
}

// Purpose says why a run was started.
type Purpose int

// The purposes.
const (
	CopyOnce Purpose = iota // it copies what the source holds at its start, and ends
	Follow                  // it keeps copying new records until it is stopped
	Finish                  // it copies the last records for the finish command, which then finishes the topics
)

// Run is what a run knows beside its observations.
type Run struct {
	Purpose Purpose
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
	// CommitMark, unless nil, has the offsets at which the source's partitions ended after the run had read the commits.
	// The run holds those commits back until the mirrors have reached these offsets.
	CommitMark *observe.Mark
	// QuietRule, unless nil, says how long a topic must have received no records before the run finishes it.
	QuietRule *QuietRule
}

// assessor holds the input and the intermediate results of one call of Assess.
type assessor struct {
	Input
	run Run // the value of Input.Run, or zero in a command
	// topicVerdicts are the verdicts so far, and previousTopics those of the previous verdict, by name.
	topicVerdicts, previousTopics map[string]*Topic
	generalProblems               []Problem // those that belong to no single topic or group

	groupsByTopic  map[string][]*observe.Group // by topic, the groups that have offsets for it
	unknownGroups  []*observe.Group            // those whose offsets cannot be read
	activeOnSource map[string]bool             // by group
	// commitsToRemove are those that a replica has yet to remove: one example for each affected topic or group, by subject.
	commitsToRemove map[string]observe.Commit

	unreliableTopics map[string]bool  // true if the copy is faulty or unknown, so that no group that reads it is safe
	hiddenTopics     []string         // those that the source does not describe
	recreatedTopics  []*observe.Topic // those that the source has deleted and created again since they were copied
}

func (a *assessor) inCommand() bool { return a.Run == nil }

// Assess returns the verdict on a snapshot. A run calls it for each snapshot, and a command once.
func Assess(in Input) *Verdict {
	a := newAssessor(in)
	verdict := &Verdict{ObservedAt: in.BeganAt, SettingsComparedAt: a.run.SettingsComparedAt, Groups: []Group{}}
	verdict.Topics = make([]Topic, len(in.Topics))
	for i, topic := range in.Topics {
		verdict.Topics[i] = Topic{Name: topic.Name, Finished: topic.Finished(), stored: topic.Stored}
		a.topicVerdicts[topic.Name] = &verdict.Topics[i]
	}
	// The state's notes are named strings. This one is missing until a run has compared all records.
	comparedAsOf, _ := time.Parse(time.RFC3339, in.State.Notes[state.RecordsComparedNote])
	verdict.RecordsComparedAsOf = a.correctTime(comparedAsOf)
	// The exclusions are what the operator has left out of the copy, such as "the topic logs" or "the ACLs".
	if in.TargetOnly { // the source was not asked, so rely on what the last run has stored
		verdict.Exclusions = strings.FieldsFunc(in.State.Notes[state.ExclusionsNote], func(r rune) bool { return r == '\n' })
		a.assessTargetOnly()
	} else {
		verdict.Exclusions = in.Scope.Exclusions(in.SourceMetadata, in.Options)
		a.assessBothSides(verdict)
	}
	a.collectProblems(verdict)
	return verdict
}

func newAssessor(in Input) *assessor {
	a := &assessor{Input: in, topicVerdicts: map[string]*Topic{}, previousTopics: map[string]*Topic{}}
	if in.Run != nil {
		a.run = *in.Run
	}
	if in.PreviousVerdict == nil {
		a.PreviousVerdict = &Verdict{}
	}
	for i, topic := range a.PreviousVerdict.Topics {
		a.previousTopics[topic.Name] = &a.PreviousVerdict.Topics[i]
	}
	return a
}

// assessBothSides makes the checks for a snapshot of both sides. The topics come before the groups, because a group is
// safe only if its topics are.
func (a *assessor) assessBothSides(verdict *Verdict) {
	a.indexGroups()
	a.checkCommits()
	for _, topic := range a.Snapshot.Topics {
		a.assessTopic(topic, a.topicVerdicts[topic.Name])
	}
	a.holdLettersWithTheirJobs()
	a.unreliableTopics = topicsHaving(verdict.Topics, Recreated, Stopped, Stale, Unknown)
	for _, group := range a.Snapshot.Groups {
		verdict.Groups = append(verdict.Groups, a.assessGroup(group))
	}
	verdict.Groups = foldBookmarks(a.Snapshot.Groups, verdict.Groups)
	verdict.CommitsAsOf = a.correctTime(a.commitsAsOf())
	a.checkSelection()
	a.checkGroupListing()
	a.checkHeldCommits()
	a.checkACLs()
	a.checkQuotas()
	a.generalProblems = slices.Concat(a.generalProblems, a.run.Differences, a.Differences)
}

func (a *assessor) collectProblems(verdict *Verdict) {
	verdict.Problems = slices.Clone(a.generalProblems)
	for _, topic := range verdict.Topics {
		verdict.Problems = append(verdict.Problems, topic.Problems...)
	}
	for _, group := range verdict.Groups {
		verdict.Problems = append(verdict.Problems, group.Problems...)
	}
	var all Findings
	all.Put(slices.Concat(FindingsOf(verdict.Problems), a.run.Findings)...)
	verdict.Findings = all.Sorted()
	verdict.generalErrors = errorsOf(slices.Concat(FindingsOf(a.generalProblems), a.run.Findings))
}
