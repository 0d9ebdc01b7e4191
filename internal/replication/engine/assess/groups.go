package assess

import (
	"fmt"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// This file decides for each group whether its consumers can switch to the target without losing records. Assess calls
// indexGroups before it assesses the topics, and assessGroup afterwards.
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
	a.groupsByTopic, a.activeOnSource = map[string][]*observe.Group{}, map[string]bool{}
	earlier := map[string]*observe.Group{}
	if a.EarlierSnapshot != nil {
		for _, group := range a.EarlierSnapshot.Groups {
			earlier[group.Name] = group
		}
	}
	for _, group := range a.Snapshot.Groups {
		if !group.Known() {
			a.unknownGroups = append(a.unknownGroups, group)
			continue
		}
		// Consumers that assign partitions themselves are not members. Only a change of the offsets since the earlier
		// snapshot shows that they are running.
		a.activeOnSource[group.Name] = group.HasSourceMembers || committedSince(earlier[group.Name], group)
		for _, offset := range group.Offsets {
			topic := offset.Partition.Topic
			groups := a.groupsByTopic[topic]
			alreadyAdded := len(groups) > 0 && groups[len(groups)-1] == group
			if !alreadyAdded {
				a.groupsByTopic[topic] = append(groups, group)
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

func (a *assessor) assessGroup(group *observe.Group) Group {
	if !group.Known() {
		problem := a.readFailure(group.Subject(), "", group.Certainty)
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
	if late := lateCommits(group); len(late) > 0 {
		verdict.markUnsafe("diverged", "the source has a commit that the promoted topic lacks: "+strings.Join(late, ", "))
		verdict.Problems = append(verdict.Problems, newProblem(Diverged, Error, group.Subject(), "%s", verdict.Detail))
	} else if verdict.State == "behind" {
		verdict.Detail = a.explainBehind(group, verdict.Detail)
	} else if verdict.Safe {
		a.checkNeeds(group, &verdict) // the target must also have its unread records, and its application's topics
	}
	return verdict
}

// explainBehind returns the detail for a group that is behind. pendingWork says what a run has yet to do for it.
func (a *assessor) explainBehind(group *observe.Group, pendingWork string) string {
	if lastRunError, lastRunFailed := a.lastRunProblem(group.Subject()); lastRunFailed {
		return describeRunProblem(lastRunError)
	}
	if a.Snapshot.SameOffsets {
		return pendingWork + ", which it does once all topics have caught up"
	}
	return pendingWork
}

// judgeOffsets returns the verdict that follows from a group's own offsets and members.
func (a *assessor) judgeOffsets(group *observe.Group) Group {
	verdict := Group{Name: group.Name, Offsets: []Offset{}}
	for _, o := range group.Offsets {
		verdict.Offsets = append(verdict.Offsets,
			Offset{o.Partition.Topic, o.Partition.Index, o.Source.At, o.Translated, o.Target.At})
	}
	anyDiffers := slices.ContainsFunc(group.Offsets, func(o observe.Offset) bool { return !o.InSync() })
	switch {
	case group.ActiveOnTarget():
		verdict.State, verdict.Detail = "active on target", a.whyUnsafeOnTarget(group)
		verdict.Safe = verdict.Detail == ""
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

// whyUnsafeOnTarget returns why a group that is active on the target has not switched cleanly, or "".
func (a *assessor) whyUnsafeOnTarget(group *observe.Group) string {
	howToGetSourceOffsets := "delete it on the target to get those"
	if slices.ContainsFunc(group.Offsets, func(o observe.Offset) bool { return o.TopicPromoted }) {
		howToGetSourceOffsets = "no run copies those after a promotion, so reset it on the target"
	}
	switch {
	case group.Bookmarks.HaveSwitched(): // at worst, the target lists jobs that the source has closed
		return ""
	case a.activeOnSource[group.Name]:
		return "it has members on the source too"
	case slices.ContainsFunc(group.Offsets, func(o observe.Offset) bool { return !targetHasReached(o) }):
		return "it is behind its offsets on the source; " + howToGetSourceOffsets
	case slices.ContainsFunc(group.Offsets, func(o observe.Offset) bool { return !o.EverCopied }):
		return "it started before its offsets were copied, and may have skipped records; " + howToGetSourceOffsets
	}
	return ""
}

// targetHasReached reports whether a group has come at least as far on the target as on the source.
func targetHasReached(o observe.Offset) bool { return o.Translated >= 0 && o.Target.At >= o.Translated }

// ActiveOnTargetMessage describes a group that is active on the target.
const ActiveOnTargetMessage = "it is active on the target, so its offsets there are left alone"

// checkSkipped adds a problem if a run does not copy a group's commits.
func (a *assessor) checkSkipped(group *observe.Group, verdict *Group) {
	severity := Warning
	if a.inCommand() { // a command prints verdict.State for each group, so a warning would repeat that
		severity = silent
	}
	skip := func(why string) {
		verdict.Problems = append(verdict.Problems, newProblem(CommitsSkipped, severity, group.Subject(), "%s", why))
	}
	if group.Bookmarks.HaveSwitched() { // their share group has the warning
		return
	}
	if group.ActiveOnTarget() {
		skip(ActiveOnTargetMessage)
	} else if a.run.Purpose == Follow && (a.hasUnreachableCommit(group, verdict.Detail) || group.Share.WhyIncomplete() != "") {
		skip(group.WhyNotCommittable())
	}
}

// hasUnreachableCommit reports whether a group has a commit beyond the end of the source's log, which can never be copied.
// Commits are read after the log end offsets, so a new one may only seem to be beyond the end. It therefore counts only
// if the previous verdict had the same detail for the group.
func (a *assessor) hasUnreachableCommit(group *observe.Group, detail string) bool {
	beyondEnd := func(o observe.Offset) bool { return o.BeyondSourceEnd && !o.TopicPromoted }
	unchanged := func(previous Group) bool { return previous.Name == group.Name && previous.Detail == detail }
	return slices.ContainsFunc(group.Offsets, beyondEnd) && slices.ContainsFunc(a.PreviousVerdict.Groups, unchanged)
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
