package assess

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
)

// This file decides for each group whether its consumers can switch to the target without losing records. assessGroup
// first judges the group's members and offsets (judgeOffsets). If those are safe, it checks what else the group needs
// on the target, such as the changelogs of Kafka Streams (checkNeeds). Assess calls it after it has assessed the
// topics.
//
// A group is active on the target if it has members there, or an offset that no run has committed. The Translated
// offset of a commit is the target offset that corresponds to the source's, or -1 if the copy has not come that far.

// Group says whether a group's consumers can switch.
type Group struct {
	Name string `json:"name"`
	// State is "unknown", "active on source", "waiting", "behind", "incomplete", "copied", "active on target" or "diverged".
	State    string    `json:"state"`
	Safe     bool      `json:"safe"`
	Detail   string    `json:"detail"`
	Offsets  []Offset  `json:"offsets"`
	Problems []Problem `json:"problems,omitempty"`

	// needsFinish is true for a Kafka Streams application that must not start on the target yet, because one of its
	// topics is not finished.
	needsFinish bool
}

// Offset is a group's position in a partition. An offset that is not there is -1.
type Offset struct {
	Topic      string `json:"topic"`
	Partition  int32  `json:"partition"`
	Source     int64  `json:"source"`
	Translated int64  `json:"translated"`
	Target     int64  `json:"target"`
}

// anyTopic is the key in a.readersOf for the groups whose offsets cannot be read. Those may consume any topic.
const anyTopic = ""

// indexGroups fills a.readersOf, the groups that have offsets for each topic, and a.activeOnSource.
func (a *assessor) indexGroups() {
	a.readersOf, a.activeOnSource = map[string][]*observe.Group{}, map[string]bool{}
	earlier := map[string]*observe.Group{}
	if a.EarlierSnapshot != nil {
		for _, g := range a.EarlierSnapshot.Groups {
			earlier[g.Name] = g
		}
	}
	for _, g := range a.Groups {
		if !g.Known() {
			a.readersOf[anyTopic] = append(a.readersOf[anyTopic], g)
			continue
		}
		// Consumers that assign partitions themselves are not members. Only a change of the offsets since the earlier
		// snapshot shows that they are running.
		a.activeOnSource[g.Name] = g.HasSourceMembers || committedSince(earlier[g.Name], g)
		for _, o := range g.Offsets {
			readers := a.readersOf[o.Partition.Topic]
			alreadyAdded := len(readers) > 0 && readers[len(readers)-1] == g
			if !alreadyAdded {
				a.readersOf[o.Partition.Topic] = append(readers, g)
			}
		}
	}
}

// committedSince reports whether a group's offsets on the source differ from earlier ones. earlier may be nil.
func committedSince(earlier, now *observe.Group) bool {
	if earlier == nil || !earlier.Known() {
		return false
	}
	return !slices.EqualFunc(earlier.Offsets, now.Offsets, func(a, b observe.Offset) bool { return a.Source.At == b.Source.At })
}

// checkCommits adds a problem for each difference between the commits of both sides that is more than ordinary lag,
// such as a commit that only the target has. It also fills a.commitsToRemove with the commits that the source has
// deleted, and that a replica has yet to remove from the target. They forbid a switch of both the topic and the group,
// so each is entered under two keys: the topic's name and the group's subject.
func (a *assessor) checkCommits() {
	// Only a replica removes commits, or the finish that takes over from one. A command is no run, so it asks the state
	// whether a replica does the copying.
	removes := a.run.RemovesCommits || (a.Run == nil && a.State.Claim.ByGateway())
	_, differences := ReconcileCommits(a.Snapshot, removes)
	a.generalProblems = append(a.generalProblems, differences...)
	a.commitsToRemove = map[string]observe.Commit{}
	for _, c := range a.CommitComparison.Value.Pairs {
		if removes && c.Source == nil && c.Target.CountsAsCopied { // only the target has it, and a run has put it there
			a.commitsToRemove[c.Target.Partition.Topic] = *c.Target
			a.commitsToRemove[observe.GroupSubjectPrefix+c.Target.Group] = *c.Target
		}
	}
	if len(a.commitsToRemove) > 0 && a.ApprovesSwitch {
		a.addNotice(Error, GroupsSubject, "the replica has yet to delete commits that the source has deleted")
	}
}

// markUnsafe gives the group a state in which it cannot switch.
func (g *Group) markUnsafe(state, detail string) {
	g.State, g.Detail = state, detail
	g.Safe = false
}

// assessGroup returns the verdict on a group.
func (a *assessor) assessGroup(g *observe.Group) Group {
	if !g.Known() {
		p := a.unknownProblem(g.Subject(), "", g.Certainty)
		if !p.Retriable {
			p.Message += "; --exclude-groups leaves it out"
		}
		return Group{Name: g.Name, State: "unknown", Detail: p.Message, Offsets: []Offset{}, Problems: []Problem{p}}
	}
	v := a.judgeOffsets(g)
	a.checkSkipped(g, &v)
	if c, exists := a.commitsToRemove[g.Subject()]; exists && v.Safe {
		v.markUnsafe("behind", "the replica has yet to delete its offsets for "+c.Partition.Topic)
	}
	late := lateCommits(g)
	// A command also shows why the last run has failed to copy the group, if that run has stored a problem about it.
	stored, failed := a.storedProblem(g.Subject())
	switch {
	case len(late) > 0:
		v.markUnsafe("diverged", "the source has a commit that the promoted topic lacks: "+strings.Join(late, ", "))
		v.Problems = append(v.Problems, newProblem(Diverged, Error, g.Subject(), "%s", v.Detail))
	case failed && v.State == "behind":
		v.Detail = storedMessage(stored)
	case a.SameOffsets && v.State == "behind": // the commits for mirrors wait at the gate
		v.Detail += ", which it does once all topics have caught up"
	case v.Safe:
		a.checkNeeds(g, &v)
	}
	return v
}

// lateCommits describes the offsets that a group has committed on the source after their topic's promotion.
func lateCommits(g *observe.Group) (late []string) {
	for _, o := range g.Offsets {
		if o.MissedByPromotion {
			late = append(late, fmt.Sprintf("offset %d of %s", o.Source.At, o.Partition))
		}
	}
	return late
}

// checkNeeds is for a group whose own offsets are safe. It checks what else the group needs on the target.
func (a *assessor) checkNeeds(g *observe.Group, v *Group) {
	loss := a.whyIncomplete(g)
	switch {
	case loss != "":
		v.markUnsafe("incomplete", loss)
	case g.ActiveOnTarget():
		return // it has switched already
	case len(g.UnselectedTopics) > 0:
		v.markUnsafe("incomplete", "it also has offsets for topics that are not selected: "+strings.Join(g.UnselectedTopics, ", "))
	// A sink connector's group is named "connect-...". It must wait until its own topics are finished, and also the
	// internal topics of Kafka Connect (a.ConnectTopics).
	case strings.HasPrefix(g.Name, sinkPrefix) && a.unfinished(g, a.ConnectTopics):
		v.markUnsafe("waiting", "it is a sink connector of Kafka Connect; start the workers on the target after finish")
	case g.IsStreamsApp: // its internal topics begin with the group's name
		copies := slices.Collect(maps.Keys(a.State.Topics))
		internalTopics := slices.DeleteFunc(copies, func(name string) bool { return !strings.HasPrefix(name, g.Name+"-") })
		v.needsFinish = a.unfinished(g, internalTopics)
		v.Detail = "Kafka Streams: start it after finish"
		if !a.SameOffsets {
			v.Detail += ", and without its local state"
		}
	case g.Share != nil:
		v.Detail = "share group: records that it has acknowledged beyond its start offsets are delivered again"
	}
}

// ActiveOnTargetMessage describes a group that is active on the target.
const ActiveOnTargetMessage = "it is active on the target, so its offsets there are left alone"

// checkSkipped adds a problem if a run does not copy a group's commits: because the group is active on the target, or
// because the source has an offset for it that no copy can ever reach.
func (a *assessor) checkSkipped(g *observe.Group, v *Group) {
	// Only a run warns. In a command the problem has no severity, because the group's state already shows it.
	var severity Severity
	if a.Run != nil {
		severity = Warning
	}
	// A commit beyond the end of the source's log can never be copied. But commits are read after the log end offsets,
	// so a new one may only seem to be beyond the end. It counts as unreachable once two verdicts in a row agree on the
	// group.
	beyondEnd := func(o observe.Offset) bool { return o.BeyondSourceEnd && !o.TopicPromoted }
	sameVerdict := func(old Group) bool { return old.Name == g.Name && old.Detail == v.Detail }
	unreachable := slices.ContainsFunc(g.Offsets, beyondEnd) && slices.ContainsFunc(a.PreviousVerdict.Groups, sameVerdict)
	// A share group cannot be copied either if a partition has records, but the source reports no start offset of the
	// group for it.
	unplaced := g.Share != nil && g.Share.PartitionWithoutStart != ""
	switch {
	case g.ActiveOnTarget():
		v.Problems = append(v.Problems, newProblem(CommitsSkipped, severity, g.Subject(), ActiveOnTargetMessage))
	case a.run.Following && (unreachable || unplaced):
		v.Problems = append(v.Problems, newProblem(CommitsSkipped, severity, g.Subject(), "%s", g.WhyNotCommittable())) // a text for either case
	}
}

// unfinished reports whether finish has yet to complete for a topic that the group reads, or for one of the topics in
// others.
func (a *assessor) unfinished(g *observe.Group, others []string) bool {
	pending := func(name string) bool { return a.State.Topics[name] == nil || !a.State.Topics[name].FullyFinished }
	inPendingTopic := func(o observe.Offset) bool { return pending(o.Partition.Topic) }
	return slices.ContainsFunc(others, pending) || slices.ContainsFunc(g.Offsets, inPendingTopic)
}

// whyIncomplete explains why a group might not find on the target all the records or state that it has on the source.
// It returns "" if there is no such reason.
func (a *assessor) whyIncomplete(g *observe.Group) string {
	// The source omits the commits for a topic that it does not describe, so any group may have some.
	if len(a.hiddenTopics) > 0 {
		return "the source hides any offsets that it has for " + strings.Join(a.hiddenTopics, ", ")
	}
	topics := slices.Clone(g.Changelogs) // collects all topics that it needs; Changelogs hold the state of Kafka Streams
	for _, name := range g.Changelogs {
		if a.State.Topics[name] == nil {
			return fmt.Sprintf("its state is in the topic %s, which no run has copied", name)
		}
	}
	for _, o := range g.Offsets {
		if p := a.Partition(o.Partition); p != nil && o.Target.At < p.TargetDeletedBelow && p.TargetDeletedBelow > 0 {
			return fmt.Sprintf("the target has deleted records of %s that it has yet to read, and that the source still has", o.Partition)
		}
		topics = append(topics, o.Partition.Topic)
	}
	// When the source deletes and recreates a topic, the group's offsets for it go too. The target still has them.
	for _, t := range a.recreatedTopics {
		if t.HasCopiedCommitsOf(g.Name) {
			topics = append(topics, t.Name)
		}
	}
	for _, name := range topics {
		if a.unreliableTopics[name] {
			return fmt.Sprintf("the topic %s is %s", name, a.topicVerdicts[name].State)
		}
	}
	return ""
}

// judgeOffsets returns the verdict that follows from a group's own offsets and members.
func (a *assessor) judgeOffsets(g *observe.Group) Group {
	v := Group{Name: g.Name, Offsets: []Offset{}}
	var differs, behind, neverCopied bool            // each is true if it holds for any offset
	advice := "delete it on the target to get those" // "it" is the group, and "those" its offsets on the source
	for _, o := range g.Offsets {
		if o.TopicPromoted {
			advice = "no run copies those after a promotion, so reset it on the target"
		}
		v.Offsets = append(v.Offsets, Offset{o.Partition.Topic, o.Partition.Index, o.Source.At, o.Translated, o.Target.At})
		differs = differs || !o.InSync() // InSync: the group would read the same next record on both sides
		behind = behind || o.Translated < 0 || o.Target.At < o.Translated
		neverCopied = neverCopied || !o.EverCopied
	}
	switch {
	case g.ActiveOnTarget() && a.activeOnSource[g.Name]:
		v.State, v.Detail = "active on target", "it has members on the source too"
	case g.ActiveOnTarget() && behind:
		v.State, v.Detail = "active on target", "it is behind its offsets on the source; "+advice
	case g.ActiveOnTarget() && neverCopied:
		v.State, v.Detail = "active on target", "it started before its offsets were copied, and may have skipped records; "+advice
	case g.ActiveOnTarget():
		v.State, v.Safe = "active on target", true
	case a.activeOnSource[g.Name]:
		v.State, v.Detail = "active on source", "stop its consumers first"
	case g.WhyNotCommittable() != "":
		v.State, v.Detail = "waiting", g.WhyNotCommittable()
	case differs:
		v.State, v.Detail = "behind", "a run has yet to commit its latest offsets"
	case g.Share != nil && len(g.Share.MissingConfigs) > 0:
		v.State, v.Detail = "behind", "a run has yet to copy its configs"
	default:
		v.State, v.Safe = "copied", true
	}
	return v
}

// checkGroupListing adds a problem if the list of the source's groups may be incomplete, and one for each of the operator's
// patterns for groups that matches none.
func (a *assessor) checkGroupListing() {
	// A gateway may omit the groups without members from ListGroups, so their names are also read from the offsets topic.
	if err := a.GroupListing.Value.OffsetsTopicErr; err != nil {
		a.addNotice(Warning, GroupsSubject, "%s cannot be read, so groups without members may be missed; name them with --groups: %v", observe.OffsetsTopic, err)
	}
	if a.GroupListing.Err != nil {
		a.generalProblems = append(a.generalProblems, a.unknownProblem(GroupsSubject, "they cannot all be listed", a.GroupListing.Certainty))
	}
	if !a.GroupListing.Known() {
		return
	}
	for _, pattern := range pair.UnmatchedPatterns(a.Scope.ExcludeGroups, a.GroupListing.Value.Names) {
		a.addNotice(Warning, GroupsSubject, "the exclusion %q matches no group", pattern)
	}
	var names []string
	for _, g := range a.Groups {
		names = append(names, g.Name)
	}
	severity := Warning
	// A pattern that matches no group may be a typing error. If the operator has given the patterns to this very
	// command, and its verdict is to approve a switch, that must fail.
	if a.ApprovesSwitch && len(a.Options.Selection.GroupPatterns) > 0 {
		severity = Error
	}
	for _, pattern := range pair.UnmatchedPatterns(a.Scope.GroupPatterns, names) {
		a.addNotice(severity, GroupsSubject, "%q matches no group with offsets for the selected topics", pattern)
	}
}
