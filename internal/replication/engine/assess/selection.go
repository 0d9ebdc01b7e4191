package assess

import (
	"maps"
	"slices"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
)

// This file checks the operator's selection of topics and groups. It warns if the source may hide some, if a pattern
// matches nothing, and if a copy's topic is gone.

// checkSelection reports an empty selection of topics, and each pattern that matches no topic. An empty selection is an
// error if clients are about to switch to the target on this verdict, because it has then checked nothing.
func (a *assessor) checkSelection() {
	selectedOrDeleted := slices.AppendSeq(slices.Clone(a.Snapshot.DeletedOnSource), maps.Keys(a.topicVerdicts))
	switch {
	case a.Snapshot.TopicsDeniedErr != nil: // the source shows no topic, but may be hiding some
		denied := observe.Certainty{Err: a.Snapshot.TopicsDeniedErr}
		a.addGeneral(a.readFailure(TopicsSubject, "the source shows none", denied))
	case a.ApprovesSwitch && len(a.Snapshot.Topics) == 0:
		a.addNotice(Error, TopicsSubject, "%v", pair.ErrNoTopics)
	case len(selectedOrDeleted) == 0 && len(a.Snapshot.Scope.TopicPatterns) == 0: // with patterns, the loop below warns
		a.addNotice(Warning, TopicsSubject, "%v", pair.ErrNoTopics)
	}
	for _, pattern := range pair.UnmatchedPatterns(a.Snapshot.Scope.TopicPatterns, selectedOrDeleted) {
		a.addNotice(Warning, TopicsSubject, "%q matches no topic that can be copied", pattern)
	}
	allTopics := slices.AppendSeq(slices.Clone(selectedOrDeleted), maps.Keys(a.Snapshot.SourceMetadata.Topics))
	for _, pattern := range pair.UnmatchedPatterns(a.Snapshot.Scope.ExcludeTopics, allTopics) {
		a.addNotice(Warning, TopicsSubject, "the exclusion %q matches no topic", pattern)
	}
	a.warnOfDeletedTopics()
}

// warnOfDeletedTopics warns of each copy whose topic the source has deleted, and says what becomes of that copy.
func (a *assessor) warnOfDeletedTopics() {
	fateOfCopy := "unless it was finished, its copy has no retention or compaction"
	if a.Options.InGateway() {
		fateOfCopy = "its copy stays a mirror, whose retention goes on, until you run migrate discard or promote"
	} else if a.Snapshot.SameOffsets {
		fateOfCopy = "its copy stays a mirror until you run migrate discard or promote"
	}
	for _, name := range a.Snapshot.DeletedOnSource {
		a.addGeneral(newProblem(DeletedOnSource, Warning, name,
			"the source no longer has this topic; %s; %s", observe.SaveAdvice, fateOfCopy))
	}
}

// LeftoverMirrorFindings returns a warning for each of the mirrors that remain after a replica has ended, because the
// source has deleted their topics.
func LeftoverMirrorFindings(topics []string) (findings []Finding) {
	const message = "it stays a mirror without retention, because the source has deleted it; run migrate discard or promote"
	for _, name := range topics {
		findings = append(findings, Finding{Warning, name, message})
	}
	return findings
}

// checkGroupListing warns if groups may have been missed, and checks the patterns that select them.
func (a *assessor) checkGroupListing() {
	// A gateway may omit the groups without members from ListGroups, so their names are also read from the offsets topic.
	if err := a.Snapshot.GroupListing.Value.OffsetsTopicErr; err != nil {
		a.addNotice(Warning, GroupsSubject, "%s cannot be read, so groups without members may be missed; "+
			"name them with --groups: %v", observe.OffsetsTopic, err)
	}
	if a.Snapshot.GroupListing.Err != nil {
		a.addGeneral(a.readFailure(GroupsSubject, "they cannot all be listed", a.Snapshot.GroupListing.Certainty))
	}
	if a.Snapshot.GroupListing.Known() {
		a.checkGroupPatterns()
	}
}

// checkGroupPatterns reports each pattern that matches no group.
func (a *assessor) checkGroupPatterns() {
	for _, pattern := range pair.UnmatchedPatterns(a.Snapshot.Scope.ExcludeGroups, a.Snapshot.GroupListing.Value.Names) {
		a.addNotice(Warning, GroupsSubject, "the exclusion %q matches no group", pattern)
	}
	var selected []string
	for _, group := range a.Snapshot.Groups {
		selected = append(selected, group.Name)
	}
	// A pattern that matches no group may be a typing error. If the operator has passed --groups to this very command,
	// that keeps it from approving the switch. If the patterns are those that a run has stored, it only warns.
	severity := Warning
	if a.ApprovesSwitch && len(a.Options.Selection.GroupPatterns) > 0 {
		severity = Error
	}
	for _, pattern := range pair.UnmatchedPatterns(a.Snapshot.Scope.GroupPatterns, selected) {
		a.addNotice(severity, GroupsSubject, "%q matches no group with offsets for the selected topics", pattern)
	}
}
