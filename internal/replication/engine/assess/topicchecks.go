package assess

import (
	"fmt"
	"slices"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// This file checks whether a topic can be finished, so that its producers can switch to the target. Each check reads the
// observed topic, and adds problems to the verdict on it.

func (a *assessor) assessTopic(topic *observe.Topic, verdict *Topic) {
	a.checkIdentity(topic, verdict)
	a.checkRunErrors(topic, verdict)
	for _, partition := range topic.Partitions {
		if copied := partition.Stored(); copied != nil {
			verdict.Records += copied.RecordCount
			a.checkContents(partition.Name, copied, verdict)
		}
		if Copyable(topic) {
			a.checkStopCause(partition, verdict)
			a.checkPosition(partition, verdict)
			a.checkFirstRecordsLost(partition, verdict)
		}
	}
	verdict.adviseSavingOnlyCopy() // the problems above may advise deleting records that only the target still has
	if a.Snapshot.SameOffsets && !topic.Finished() {
		a.checkGroupsOfMirror(verdict)
	}
	a.checkRetention(topic, verdict)
	a.checkProducersQuiet(topic, verdict)
	a.markAccepted(verdict.Problems)
	verdict.Lag = topic.Lag()
	a.setRecency(topic, verdict)
	a.setState(topic, verdict)
	a.checkJobs(topic, verdict) // it concerns the group, so the topic's state does not show it
}

// checkIdentity adds a problem unless both sides describe the topic, and the target's topic, if any, is a copy of it.
func (a *assessor) checkIdentity(topic *observe.Topic, verdict *Topic) {
	obstacle := WhyBlocked(topic)
	addUnknown := func(text string, fact observe.Certainty) {
		verdict.addProblem(a.readFailure(topic.Name, text, fact))
	}
	switch {
	case !topic.Source.Known():
		addUnknown("the source does not say whether it has this topic", topic.Source.Certainty)
		a.hiddenTopics = append(a.hiddenTopics, topic.Name)
		verdict.hiddenBySource = true
	case topic.RecreatedOnSource() && topic.Promoted():
		verdict.add(Diverged, Error, "%s", obstacle)
	case topic.RecreatedOnSource():
		verdict.add(Recreated, Error, "%s", obstacle)
		a.recreatedTopics = append(a.recreatedTopics, topic)
	case !topic.Target.Known():
		addUnknown("its copy cannot be described", topic.Target.Certainty)
	case !topic.ActualMirrorSource.Known(): // the config in which a mirror names its source topic
		addUnknown("its configs on the target cannot be read", topic.ActualMirrorSource.Certainty)
	case obstacle != "":
		verdict.add(Blocked, Error, "%s", obstacle)
	case !topic.SourceConfigs.Known() && !topic.Finished():
		addUnknown("its configs cannot be read", topic.SourceConfigs.Certainty)
	}
}

// checkRunErrors adds the errors that a run has had with the topic, as silent problems.
func (a *assessor) checkRunErrors(topic *observe.Topic, verdict *Topic) {
	// A command finds the last run's error in the state. Its cause may have been repaired since, so it counts only while
	// the copy is behind, and no other problem (one of unreliableKinds) explains that.
	stored, failed := a.lastRunProblem(topic.Name)
	if failed && !topic.ReachedSourceEnd() && !verdict.Has(unreliableKinds...) {
		kind := Blocked
		if stored.Retrying {
			kind = Retrying
		}
		verdict.add(kind, silent, "%s", describeRunProblem(stored))
	}
	for _, finding := range a.run.Findings {
		if finding.Severity == Error && finding.Subject == topic.Name {
			verdict.add(Blocked, silent, "%s", finding.Message)
		}
	}
}

// Copyable reports whether a run may work on a topic.
func Copyable(topic *observe.Topic) bool { return topic.KnownOnBothSides() && WhyBlocked(topic) == "" }

// WhyBlocked says why a topic cannot be copied until an operator acts, or is empty.
func WhyBlocked(topic *observe.Topic) string {
	switch {
	case topic.RecreatedOnSource() && topic.Promoted():
		return "the source topic was deleted and recreated after the promotion"
	case topic.RecreatedOnSource():
		return "the source topic was deleted and recreated; " + observe.SaveAndRecopyAdvice
	case !topic.KnownOnBothSides(), topic.Stored != nil, !topic.Target.Present():
		return "" // the cases below are about a topic that is known to exist on the target, and is not a copy
	case !topic.SameOffsets() && topic.TargetOffsetCount > 0:
		return fmt.Sprintf("the target topic already holds data (%d offsets); delete it there, or exclude it",
			topic.TargetOffsetCount)
	case topic.SameOffsets() && !topic.ActualMirrorSource.Present():
		return "the target topic exists, and is not a mirror; delete it there, or exclude it"
	case topic.MirrorSource != topic.ActualMirrorSource.Value: // MirrorSource is the expected one, empty if translated
		return fmt.Sprintf("the target topic is a mirror of %s, not of %s; delete it there, or exclude it",
			topic.ActualMirrorSource.Value, topic.MirrorSource)
	}
	return "" // the topic is empty, or is the right mirror: a run may have been killed just after creating it
}

// checkGroupsOfMirror adds a problem for each group that keeps a mirror from being promoted. No run copies a topic's commits
// after its promotion, so its groups must have stopped on the source, and the target must have their last commits.
func (a *assessor) checkGroupsOfMirror(verdict *Topic) {
	if a.Snapshot.GroupListing.Err != nil { // the list of groups may be incomplete
		verdict.add(CommitsBehind, silent, "the groups cannot be listed")
	}
	if commit, exists := a.commitsToRemove[verdict.Name]; exists {
		verdict.add(CommitsBehind, silent, "the source has deleted %v, which the target still has", commit)
	}
	for _, group := range a.groupsByTopic[verdict.Name] {
		switch {
		case a.activeOnSource[group.Name]:
			verdict.add(ConsumersActive, silent,
				"the group %s is active on the source; stop its consumers, or use --exclude-groups", group.Name)
		case !group.ActiveOnTarget() && !group.FullyCopied(): // a group that has switched needs no more commits
			verdict.add(CommitsBehind, silent, "the target lacks the last commits of the group %s", group.Name)
		}
	}
	for _, group := range a.unknownGroups { // they may read any topic
		verdict.add(CommitsBehind, silent, "the group %s cannot be copied", group.Name)
	}
}

// markAccepted marks the problems whose kind the operator has named in --accept, if that kind can be accepted.
func (a *assessor) markAccepted(problems []Problem) {
	for i, problem := range problems {
		kind := string(problem.Kind)
		if slices.Contains(AcceptableKinds, kind) && slices.Contains(a.Options.AcceptedKinds, kind) {
			problems[i].Accepted = true
			problems[i].Severity = Warning
		}
	}
}
