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

// anyTopic is the key in readersOf of the groups that are unknown, and so may read any topic.
const anyTopic = ""

// indexGroups fills readersOf and onSource.
func (a *assessor) indexGroups() {
	a.readersOf, a.onSource = map[string][]*observe.Group{}, map[string]bool{}
	earlier := map[string]*observe.Group{}
	if a.Earlier != nil {
		for _, g := range a.Earlier.Groups {
			earlier[g.Name] = g
		}
	}
	for _, g := range a.Groups {
		if !g.Known() {
			a.readersOf[anyTopic] = append(a.readersOf[anyTopic], g)
			continue
		}
		// Consumers that assign partitions themselves are not members of the group. Only a change of its offsets since
		// the earlier snapshot shows that they are running.
		a.onSource[g.Name] = g.OnSource || committedSince(earlier[g.Name], g)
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

// commits adds a problem for each difference between the commits of both sides that is more than ordinary lag, such as
// a commit that only the target has. It also fills a.leftovers, and forbids a switch while there are any.
func (a *assessor) commits() {
	// A command knows from the state whether the run is a replica, which removes commits.
	removes := a.run.Removes || (a.Run == nil && a.State.Claim.ByGateway())
	_, differences := ReconcileCommits(a.Snapshot, removes)
	a.problems = append(a.problems, differences...)
	a.leftovers = map[string]observe.Commit{}
	for _, c := range a.Commits.Value.Settings {
		if removes && c.Source == nil && c.Target.Copy {
			a.leftovers[c.Target.Partition.Topic] = *c.Target
			a.leftovers[observe.GroupPrefix+c.Target.Group] = *c.Target
		}
	}
	if len(a.leftovers) > 0 && a.Approving {
		a.notice(Error, GroupsSubject, "the replica has yet to delete commits that the source has deleted")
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
		p := a.unknown(g.Subject(), "", g.Certainty)
		if !p.Temporary {
			p.Message += "; --exclude-groups leaves it out"
		}
		return Group{Name: g.Name, State: "unknown", Detail: p.Message, Offsets: []Offset{}, Problems: []Problem{p}}
	}
	v := a.judgeOffsets(g)
	a.checkSkipped(g, &v)
	if c, exists := a.leftovers[g.Subject()]; exists && v.Safe {
		v.markUnsafe("behind", "the replica has yet to delete its offsets for "+c.Partition.Topic)
	}
	late := lateCommits(g)
	stored, failed := a.stored(g.Subject())
	switch {
	case len(late) > 0:
		v.markUnsafe("diverged", "the source has a commit that the promoted topic lacks: "+strings.Join(late, ", "))
		v.Problems = append(v.Problems, problem(Diverged, Error, g.Subject(), "%s", v.Detail))
	case failed && v.State == "behind":
		v.Detail = reported(stored)
	case a.Same && v.State == "behind":
		v.Detail += ", which it does once all topics have caught up"
	case v.Safe:
		a.checkNeeds(g, &v)
	}
	return v
}

// lateCommits describes the offsets that a group has committed on the source after their topic's promotion.
func lateCommits(g *observe.Group) (late []string) {
	for _, o := range g.Offsets {
		if o.Late {
			late = append(late, fmt.Sprintf("offset %d of %s", o.Source.At, o.Partition))
		}
	}
	return late
}

// checkNeeds is for a group whose own offsets are safe. It checks what else the group needs on the target.
func (a *assessor) checkNeeds(g *observe.Group, v *Group) {
	loss := a.loss(g)
	switch {
	case loss != "":
		v.markUnsafe("incomplete", loss)
	case g.Active():
		return // it has switched already
	case len(g.Others) > 0:
		v.markUnsafe("incomplete", "it also has offsets for topics that are not selected: "+strings.Join(g.Others, ", "))
	case strings.HasPrefix(g.Name, sinkPrefix) && a.unfinished(g, a.ConnectTopics):
		v.markUnsafe("waiting", "it is a sink connector of Kafka Connect; start the workers on the target after finish")
	case g.Streams:
		copies := slices.Collect(maps.Keys(a.State.Topics))
		internalTopics := slices.DeleteFunc(copies, func(name string) bool { return !strings.HasPrefix(name, g.Name+"-") })
		v.needsFinish = a.unfinished(g, internalTopics)
		v.Detail = "Kafka Streams: start it after finish"
		if !a.Same {
			v.Detail += ", and without its local state"
		}
	case g.Share != nil:
		v.Detail = "share group: records that it has acknowledged beyond its start offsets are delivered again"
	}
}

// LeftAlone describes a group that is active on the target.
const LeftAlone = "it is active on the target, so its offsets there are left alone"

// checkSkipped adds a problem if a run does not copy a group's commits: because the group is active on the target, or
// because the source has an offset for it that no copy can ever reach.
func (a *assessor) checkSkipped(g *observe.Group, v *Group) {
	var severity Severity // a command shows it in the group's state
	if a.Run != nil {
		severity = Warning
	}
	// The commits are read after the source's bounds, so a new commit can seem to be beyond the end of the log. It
	// counts as unreachable only if the previous verdict said the same of the group.
	beyondEnd := func(o observe.Offset) bool { return o.BeyondEnd && !o.Promoted }
	sameVerdict := func(old Group) bool { return old.Name == g.Name && old.Detail == v.Detail }
	unreachable := slices.ContainsFunc(g.Offsets, beyondEnd) && slices.ContainsFunc(a.Previous.Groups, sameVerdict)
	unplaced := g.Share != nil && g.Share.Unplaced != ""
	switch {
	case g.Active():
		v.Problems = append(v.Problems, problem(Skipped, severity, g.Subject(), LeftAlone))
	case a.run.Following && (unreachable || unplaced):
		v.Problems = append(v.Problems, problem(Skipped, severity, g.Subject(), "%s", g.Unreached()))
	}
}

// unfinished reports whether finish has yet to complete for a topic that the group reads, or for one of the topics in
// others.
func (a *assessor) unfinished(g *observe.Group, others []string) bool {
	open := func(name string) bool { return a.State.Topics[name] == nil || !a.State.Topics[name].Applied }
	return slices.ContainsFunc(others, open) || slices.ContainsFunc(g.Offsets, func(o observe.Offset) bool { return open(o.Partition.Topic) })
}

// loss explains why a group might not find on the target all the records or state that it has on the source. It returns
// "" if there is no such reason.
func (a *assessor) loss(g *observe.Group) string {
	if len(a.hidden) > 0 {
		return "the source hides any offsets that it has for " + strings.Join(a.hidden, ", ")
	}
	topics := slices.Clone(g.Changelogs)
	for _, name := range g.Changelogs {
		if a.State.Topics[name] == nil {
			return fmt.Sprintf("its state is in the topic %s, which no run has copied", name)
		}
	}
	for _, o := range g.Offsets {
		if p := a.Partition(o.Partition); p != nil && o.Target.At < p.Expired && p.Expired > 0 {
			return fmt.Sprintf("the target has deleted records of %s that it has yet to read, and that the source still has", o.Partition)
		}
		topics = append(topics, o.Partition.Topic)
	}
	for _, t := range a.recreated { // the source has deleted the group's offsets with the topic, and the target has not
		if t.HasCommitsOf(g.Name) {
			topics = append(topics, t.Name)
		}
	}
	for _, name := range topics {
		if a.unreliable[name] {
			return fmt.Sprintf("the topic %s is %s", name, a.topics[name].State)
		}
	}
	return ""
}

// judgeOffsets returns the verdict that follows from a group's own offsets and members.
func (a *assessor) judgeOffsets(g *observe.Group) Group {
	v := Group{Name: g.Name, Offsets: []Offset{}}
	var differs, behind, neverCopied bool // each is true if it holds for any offset
	advice := "delete it on the target to get those"
	for _, o := range g.Offsets {
		if o.Promoted {
			advice = "no run copies those after a promotion, so reset it on the target"
		}
		v.Offsets = append(v.Offsets, Offset{o.Partition.Topic, o.Partition.Index, o.Source.At, o.Translated, o.Target.At})
		differs = differs || !o.InSync()
		behind = behind || o.Translated < 0 || o.Target.At < o.Translated
		neverCopied = neverCopied || !o.Given
	}
	switch {
	case g.Active() && a.onSource[g.Name]:
		v.State, v.Detail = "active on target", "it has members on the source too"
	case g.Active() && behind:
		v.State, v.Detail = "active on target", "it is behind its offsets on the source; "+advice
	case g.Active() && neverCopied:
		v.State, v.Detail = "active on target", "it started before its offsets were copied, and may have skipped records; "+advice
	case g.Active():
		v.State, v.Safe = "active on target", true
	case a.onSource[g.Name]:
		v.State, v.Detail = "active on source", "stop its consumers first"
	case g.Unreached() != "":
		v.State, v.Detail = "waiting", g.Unreached()
	case differs:
		v.State, v.Detail = "behind", "a run has yet to commit its latest offsets"
	case g.Share != nil && len(g.Share.Missing) > 0:
		v.State, v.Detail = "behind", "a run has yet to copy its configs"
	default:
		v.State, v.Safe = "copied", true
	}
	return v
}

// checkListing adds a problem if the list of the source's groups may be incomplete, and one for each of the operator's
// patterns for groups that matches none.
func (a *assessor) checkListing() {
	if err := a.Listing.Value.Unscanned; err != nil {
		a.notice(Warning, GroupsSubject, "%s cannot be read, so groups without members may be missed; name them with --groups: %v", observe.OffsetsTopic, err)
	}
	if a.Listing.Reason != nil {
		a.problems = append(a.problems, a.unknown(GroupsSubject, "they cannot all be listed", a.Listing.Certainty))
	}
	if !a.Listing.Known() {
		return
	}
	for _, pattern := range pair.Unmatched(a.Scope.ExcludeGroups, a.Listing.Value.Names) {
		a.notice(Warning, GroupsSubject, "the exclusion %q matches no group", pattern)
	}
	var names []string
	for _, g := range a.Groups {
		names = append(names, g.Name)
	}
	severity := Warning
	if a.Approving && len(a.Options.Selection.Groups) > 0 {
		severity = Error
	}
	for _, pattern := range pair.Unmatched(a.Scope.Groups, names) {
		a.notice(severity, GroupsSubject, "%q matches no group with offsets for the selected topics", pattern)
	}
}
