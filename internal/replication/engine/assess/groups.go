package assess

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// This file decides for each group whether its consumers can switch to the target without losing records. Assess calls
// indexGroups and checkCommits before it assesses the topics, and assessGroup afterwards.
//
// A group is active on the target if consumers use it there: it has members, or a commit that was not copied.

// Group says whether a group's consumers can switch.
type Group struct {
	Name string `json:"name"`
	// State is "unknown", "active on source", "waiting", "behind", "incomplete", "copied", "active on target" or "diverged".
	State    string    `json:"state"`
	Safe     bool      `json:"safe"`
	Detail   string    `json:"detail"`
	Offsets  []Offset  `json:"offsets"`
	Problems []Problem `json:"problems,omitempty"`

	// needsFinish is true for a Kafka Streams application that must wait until its topics are finished.
	needsFinish bool
}

// Offset is a group's commit in a partition. Translated is the target offset that corresponds to Source. An offset is -1
// if there is no commit, or if the copy has not come that far.
type Offset struct {
	Topic      string `json:"topic"`
	Partition  int32  `json:"partition"`
	Source     int64  `json:"source"`
	Translated int64  `json:"translated"`
	Target     int64  `json:"target"`
}

func (v *Group) markUnsafe(state, detail string) {
	v.State, v.Detail = state, detail
	v.Safe = false
}

// indexGroups finds out which groups read each topic, which are unknown, and which are active on the source.
func (a *assessor) indexGroups() {
	a.readersOf, a.activeOnSource = map[string][]*observe.Group{}, map[string]bool{}
	earlier := map[string]*observe.Group{}
	if a.EarlierSnapshot != nil {
		for _, group := range a.EarlierSnapshot.Groups {
			earlier[group.Name] = group
		}
	}
	for _, group := range a.Groups {
		if !group.Known() {
			a.unknownGroups = append(a.unknownGroups, group)
			continue
		}
		// Consumers that assign partitions themselves are not members. Only a change of the offsets since the earlier
		// snapshot shows that they are running.
		a.activeOnSource[group.Name] = group.HasSourceMembers || committedSince(earlier[group.Name], group)
		for _, offset := range group.Offsets {
			topic := offset.Partition.Topic
			readers := a.readersOf[topic]
			alreadyAdded := len(readers) > 0 && readers[len(readers)-1] == group
			if !alreadyAdded {
				a.readersOf[topic] = append(readers, group)
			}
		}
	}
}

// committedSince reports whether a group's offsets on the source differ from earlier ones. earlier may be nil.
func committedSince(earlier, now *observe.Group) bool {
	if earlier == nil || !earlier.Known() {
		return false
	}
	sameCommit := func(a, b observe.Offset) bool { return a.Source.At == b.Source.At }
	return !slices.EqualFunc(earlier.Offsets, now.Offsets, sameCommit)
}

// checkCommits adds a problem for each difference between the commits of both sides that is more than ordinary lag. It also
// finds the copied commits that the source has deleted. Until a replica has removed those, their groups cannot switch, and
// their topics cannot be promoted.
func (a *assessor) checkCommits() {
	// Only a replica removes commits, or the finish command that takes over from one. A command that does not copy looks
	// in the state to see whether the last run was a replica.
	lastRunWasReplica := a.inCommand() && a.State.Claim.ByGateway()
	removalsAreCopied := a.run.RemovesCommits || lastRunWasReplica
	_, differences := ReconcileCommits(a.Snapshot, removalsAreCopied)
	a.generalProblems = append(a.generalProblems, differences...)
	a.commitsToRemove = map[string]observe.Commit{}
	for _, commit := range a.CommitComparison.Value.Pairs {
		deletedOnSource := commit.Source == nil && commit.Target.CountsAsCopied
		if removalsAreCopied && deletedOnSource {
			// The checks of the topic and of the group each look it up under their own subject. One example is enough.
			topicSubject, groupSubject := commit.Target.Partition.Topic, observe.GroupSubjectPrefix+commit.Target.Group
			a.commitsToRemove[topicSubject] = *commit.Target
			a.commitsToRemove[groupSubject] = *commit.Target
		}
	}
	// For a run, this is ordinary lag. It is an error only for an operator who asks whether clients can switch now.
	if len(a.commitsToRemove) > 0 && a.ApprovesSwitch {
		a.addNotice(Error, GroupsSubject, "the replica has yet to delete commits that the source has deleted")
	}
}

func (a *assessor) assessGroup(group *observe.Group) Group {
	if !group.Known() {
		problem := a.unknownProblem(group.Subject(), "", group.Certainty)
		if !problem.Retriable {
			problem.Message += "; --exclude-groups leaves it out"
		}
		return Group{Name: group.Name, State: "unknown", Detail: problem.Message, Offsets: []Offset{},
			Problems: []Problem{problem}}
	}
	verdict := a.judgeOffsets(group)
	a.checkSkipped(group, &verdict)
	if commit, exists := a.commitsToRemove[group.Subject()]; exists && verdict.Safe {
		verdict.markUnsafe("behind", "the replica has yet to delete its offsets for "+commit.Partition.Topic)
	}
	late := lateCommits(group)
	lastRunError, lastRunFailed := a.storedProblem(group.Subject())
	switch {
	case len(late) > 0:
		verdict.markUnsafe("diverged", "the source has a commit that the promoted topic lacks: "+strings.Join(late, ", "))
		verdict.Problems = append(verdict.Problems, newProblem(Diverged, Error, group.Subject(), "%s", verdict.Detail))
	case lastRunFailed && verdict.State == "behind":
		verdict.Detail = storedMessage(lastRunError)
	case a.SameOffsets && verdict.State == "behind":
		// This continues a detail such as "a run has yet to commit its latest offsets".
		verdict.Detail += ", which it does once all topics have caught up"
	case verdict.Safe:
		a.checkNeeds(group, &verdict)
	}
	return verdict
}

// judgeOffsets returns the verdict that follows from a group's own offsets and members.
func (a *assessor) judgeOffsets(group *observe.Group) Group {
	verdict := Group{Name: group.Name, Offsets: []Offset{}}
	var anyDiffers, anyBehind, anyNeverCopied bool
	advice := "delete it on the target to get those" // follows a detail such as "it is behind its offsets on the source"
	for _, o := range group.Offsets {
		verdict.Offsets = append(verdict.Offsets,
			Offset{o.Partition.Topic, o.Partition.Index, o.Source.At, o.Translated, o.Target.At})
		anyDiffers = anyDiffers || !o.InSync() // the group would read another next record on the target
		anyBehind = anyBehind || !targetHasReached(o)
		anyNeverCopied = anyNeverCopied || !o.EverCopied
		if o.TopicPromoted {
			advice = "no run copies those after a promotion, so reset it on the target"
		}
	}
	switch {
	case group.ActiveOnTarget() && a.activeOnSource[group.Name]:
		verdict.markUnsafe("active on target", "it has members on the source too")
	case group.ActiveOnTarget() && anyBehind:
		verdict.markUnsafe("active on target", "it is behind its offsets on the source; "+advice)
	case group.ActiveOnTarget() && anyNeverCopied:
		verdict.markUnsafe("active on target",
			"it started before its offsets were copied, and may have skipped records; "+advice)
	case group.ActiveOnTarget():
		verdict.State, verdict.Safe = "active on target", true
	case a.activeOnSource[group.Name]:
		verdict.markUnsafe("active on source", "stop its consumers first")
	case group.WhyNotCommittable() != "":
		verdict.markUnsafe("waiting", group.WhyNotCommittable())
	case anyDiffers:
		verdict.markUnsafe("behind", "a run has yet to commit its latest offsets")
	case group.Share != nil && len(group.Share.MissingConfigs) > 0:
		verdict.markUnsafe("behind", "a run has yet to copy its configs")
	default:
		verdict.State, verdict.Safe = "copied", true
	}
	return verdict
}

// targetHasReached reports whether a group has come at least as far on the target as on the source.
func targetHasReached(o observe.Offset) bool { return o.Translated >= 0 && o.Target.At >= o.Translated }

// ActiveOnTargetMessage describes a group that is active on the target.
const ActiveOnTargetMessage = "it is active on the target, so its offsets there are left alone"

// checkSkipped adds a problem if a run does not copy a group's commits.
func (a *assessor) checkSkipped(group *observe.Group, verdict *Group) {
	severity := Warning
	if a.inCommand() { // it shows the group's state, which says the same
		severity = silent
	}
	// A commit beyond the end of the source's log can never be copied. But commits are read after the log end offsets, so
	// a new one may only seem to be beyond the end. It counts as unreachable once two verdicts in a row agree on the group.
	beyondEnd := func(o observe.Offset) bool { return o.BeyondSourceEnd && !o.TopicPromoted }
	sameVerdict := func(old Group) bool { return old.Name == group.Name && old.Detail == verdict.Detail }
	unreachable := slices.ContainsFunc(group.Offsets, beyondEnd) && slices.ContainsFunc(a.PreviousVerdict.Groups, sameVerdict)
	skip := func(why string) {
		verdict.Problems = append(verdict.Problems, newProblem(CommitsSkipped, severity, group.Subject(), "%s", why))
	}
	if group.ActiveOnTarget() {
		skip(ActiveOnTargetMessage)
	} else if a.run.Following && (unreachable || lacksStartOffset(group)) {
		skip(group.WhyNotCommittable())
	}
}

// lacksStartOffset reports whether it is unknown where a share group continues in a partition that has records.
func lacksStartOffset(g *observe.Group) bool {
	return g.Share != nil && g.Share.PartitionWithoutStart != ""
}

// lateCommits describes the offsets that a group has committed on the source after their topic's promotion.
func lateCommits(group *observe.Group) (late []string) {
	for _, offset := range group.Offsets {
		if offset.MissedByPromotion {
			late = append(late, fmt.Sprintf("offset %d of %s", offset.Source.At, offset.Partition))
		}
	}
	return late
}

// checkNeeds is for a group whose own offsets are safe. It checks what else the group needs on the target.
func (a *assessor) checkNeeds(group *observe.Group, verdict *Group) {
	why := a.whyIncomplete(group)
	switch {
	case why != "":
		verdict.markUnsafe("incomplete", why)
	case group.ActiveOnTarget():
		return // it has switched already
	case len(group.UnselectedTopics) > 0:
		unselected := strings.Join(group.UnselectedTopics, ", ")
		verdict.markUnsafe("incomplete", "it also has offsets for topics that are not selected: "+unselected)
	case strings.HasPrefix(group.Name, sinkPrefix) && a.needsUnfinishedTopic(group, a.ConnectTopics):
		verdict.markUnsafe("waiting", "it is a sink connector of Kafka Connect; start the workers on the target after finish")
	case group.IsStreamsApp:
		// The names of an application's internal topics begin with that of its group.
		isUnrelated := func(topic string) bool { return !strings.HasPrefix(topic, group.Name+"-") }
		internalTopics := slices.DeleteFunc(slices.Collect(maps.Keys(a.State.Topics)), isUnrelated)
		verdict.needsFinish = a.needsUnfinishedTopic(group, internalTopics)
		verdict.Detail = "Kafka Streams: start it after finish"
		if !a.SameOffsets {
			verdict.Detail += ", and without its local state"
		}
	case group.Share != nil:
		verdict.Detail = "share group: records that it has acknowledged beyond its start offsets are delivered again"
	}
}

// whyIncomplete returns why a group might not find on the target all its records or state, or "".
func (a *assessor) whyIncomplete(group *observe.Group) string {
	// The source omits the commits for a topic that it does not describe, so any group may have some.
	if len(a.hiddenTopics) > 0 {
		return "the source hides any offsets that it has for " + strings.Join(a.hiddenTopics, ", ")
	}
	neededTopics := slices.Clone(group.Changelogs) // the topics with its state, if it uses Kafka Streams
	for _, name := range group.Changelogs {
		if a.State.Topics[name] == nil {
			return fmt.Sprintf("its state is in the topic %s, which no run has copied", name)
		}
	}
	for _, offset := range group.Offsets {
		partition := a.Partition(offset.Partition)
		targetDeletedEarly := partition != nil && partition.TargetDeletedBelow > 0 // the source still has those records
		if targetDeletedEarly && offset.Target.At < partition.TargetDeletedBelow {
			return fmt.Sprintf("the target has deleted records of %s that it has yet to read, and that the source still has",
				offset.Partition)
		}
		neededTopics = append(neededTopics, offset.Partition.Topic)
	}
	// When the source deletes and recreates a topic, the group's offsets for it go too. The target still has them.
	for _, topic := range a.recreatedTopics {
		if topic.HasCopiedCommitsOf(group.Name) {
			neededTopics = append(neededTopics, topic.Name)
		}
	}
	for _, name := range neededTopics {
		if a.unreliableTopics[name] {
			return fmt.Sprintf("the topic %s is %s", name, a.topicVerdicts[name].State)
		}
	}
	return ""
}

// needsUnfinishedTopic reports whether a topic that the group reads, or one of its internal topics, is not fully finished.
func (a *assessor) needsUnfinishedTopic(group *observe.Group, internalTopics []string) bool {
	pending := func(name string) bool { return a.State.Topics[name] == nil || !a.State.Topics[name].FullyFinished }
	inPendingTopic := func(o observe.Offset) bool { return pending(o.Partition.Topic) }
	return slices.ContainsFunc(internalTopics, pending) || slices.ContainsFunc(group.Offsets, inPendingTopic)
}
