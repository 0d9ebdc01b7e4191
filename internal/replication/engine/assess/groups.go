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
// An observed group g is Active if it is in use on the target: it has members there, or an offset that no run has
// committed. g.Share is nil unless it is a share group. Each of its offsets o has the commit on both sides, o.Source.At
// and o.Target.At. o.Translated is the target offset that corresponds to the source's commit, or -1 if the copy has not
// come that far. o.Promoted says that the topic is promoted, so that no run copies its commits any more.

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

// indexGroups fills a.readersOf, the groups that have offsets for each topic, and a.onSource, which says whether a
// group still runs on the source.
func (a *assessor) indexGroups() {
	a.readersOf, a.onSource = map[string][]*observe.Group{}, map[string]bool{}
	earlier := map[string]*observe.Group{}
	if a.Earlier != nil { // an older snapshot
		for _, g := range a.Earlier.Groups {
			earlier[g.Name] = g
		}
	}
	for _, g := range a.Groups {
		if !g.Known() {
			a.readersOf[anyTopic] = append(a.readersOf[anyTopic], g)
			continue
		}
		// g.OnSource says that it has members there. Consumers that assign partitions themselves are not members. Only
		// a change of the offsets since the earlier snapshot shows that they are running.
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
// a commit that only the target has. It also fills a.leftovers with the commits that the source has deleted, and that a
// replica has yet to remove from the target. They forbid a switch of both the topic and the group, so each is entered
// under two keys: the topic's name and the group's subject.
func (a *assessor) commits() {
	// Only a replica removes commits, or the finish that takes over from one. A command is no run, so it asks the state
	// whether a replica does the copying: Claim identifies the last run, and ByGateway says that it is inside a gateway.
	removes := a.run.Removes || (a.Run == nil && a.State.Claim.ByGateway())
	_, differences := ReconcileCommits(a.Snapshot, removes)
	a.problems = append(a.problems, differences...)
	a.leftovers = map[string]observe.Commit{}
	for _, c := range a.Commits.Value.Settings { // pairs of commits; Source or Target is nil if that side has none
		if removes && c.Source == nil && c.Target.Copy { // only the target has it, and a run has put it there
			a.leftovers[c.Target.Partition.Topic] = *c.Target
			a.leftovers[observe.GroupPrefix+c.Target.Group] = *c.Target
		}
	}
	if len(a.leftovers) > 0 && a.Approving { // the verdict is to approve a switch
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
	// A command also shows why the last run has failed to copy the group, if that run has stored a problem about it.
	stored, failed := a.stored(g.Subject())
	switch {
	case len(late) > 0:
		v.markUnsafe("diverged", "the source has a commit that the promoted topic lacks: "+strings.Join(late, ", "))
		v.Problems = append(v.Problems, problem(Diverged, Error, g.Subject(), "%s", v.Detail))
	case failed && v.State == "behind":
		v.Detail = reported(stored) // the stored problem as a message
	case a.Same && v.State == "behind": // the commits for mirrors wait at the gate
		v.Detail += ", which it does once all topics have caught up"
	case v.Safe:
		a.checkNeeds(g, &v)
	}
	return v
}

// lateCommits describes the offsets that a group has committed on the source after their topic's promotion.
func lateCommits(g *observe.Group) (late []string) {
	for _, o := range g.Offsets {
		if o.Late { // no run had seen this commit by the time of the promotion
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
	// A sink connector's group is named "connect-...". It must wait until its own topics are finished, and also the
	// internal topics of Kafka Connect (a.ConnectTopics).
	case strings.HasPrefix(g.Name, sinkPrefix) && a.unfinished(g, a.ConnectTopics):
		v.markUnsafe("waiting", "it is a sink connector of Kafka Connect; start the workers on the target after finish")
	case g.Streams: // a Kafka Streams application, whose internal topics begin with the group's name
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
	// Only a run warns. In a command the problem has no severity, because the group's state already shows it.
	var severity Severity
	if a.Run != nil {
		severity = Warning
	}
	// A commit beyond the end of the source's log can never be copied. But commits are read after the log end offsets,
	// so a new one may only seem to be beyond the end. It counts as unreachable once two verdicts in a row agree on the
	// group.
	beyondEnd := func(o observe.Offset) bool { return o.BeyondEnd && !o.Promoted }
	sameVerdict := func(old Group) bool { return old.Name == g.Name && old.Detail == v.Detail }
	unreachable := slices.ContainsFunc(g.Offsets, beyondEnd) && slices.ContainsFunc(a.Previous.Groups, sameVerdict)
	// A share group cannot be copied either if a partition has records, but the source reports no start offset of the
	// group for it. Unplaced names such a partition.
	unplaced := g.Share != nil && g.Share.Unplaced != ""
	switch {
	case g.Active():
		v.Problems = append(v.Problems, problem(Skipped, severity, g.Subject(), LeftAlone))
	case a.run.Following && (unreachable || unplaced): // the run keeps copying new records
		v.Problems = append(v.Problems, problem(Skipped, severity, g.Subject(), "%s", g.Unreached())) // a text for either case
	}
}

// unfinished reports whether finish has yet to complete for a topic that the group reads, or for one of the topics in
// others.
func (a *assessor) unfinished(g *observe.Group, others []string) bool {
	// Applied is the last step of finish: the copy has the source's configs.
	pending := func(name string) bool { return a.State.Topics[name] == nil || !a.State.Topics[name].Applied }
	inPendingTopic := func(o observe.Offset) bool { return pending(o.Partition.Topic) }
	return slices.ContainsFunc(others, pending) || slices.ContainsFunc(g.Offsets, inPendingTopic)
}

// loss explains why a group might not find on the target all the records or state that it has on the source. It returns
// "" if there is no such reason.
func (a *assessor) loss(g *observe.Group) string {
	// a.hidden are the topics that the source does not describe. It omits their commits too, so any group may have
	// some.
	if len(a.hidden) > 0 {
		return "the source hides any offsets that it has for " + strings.Join(a.hidden, ", ")
	}
	topics := slices.Clone(g.Changelogs) // collects all topics that it needs; Changelogs hold the state of Kafka Streams
	for _, name := range g.Changelogs {
		if a.State.Topics[name] == nil {
			return fmt.Sprintf("its state is in the topic %s, which no run has copied", name)
		}
	}
	for _, o := range g.Offsets {
		// Expired is the target's log start offset if the target has deleted records that the source still has, or 0.
		if p := a.Partition(o.Partition); p != nil && o.Target.At < p.Expired && p.Expired > 0 {
			return fmt.Sprintf("the target has deleted records of %s that it has yet to read, and that the source still has", o.Partition)
		}
		topics = append(topics, o.Partition.Topic)
	}
	// When the source deletes and recreates a topic, the group's offsets for it go too. The target still has them.
	for _, t := range a.recreated {
		if t.HasCommitsOf(g.Name) {
			topics = append(topics, t.Name)
		}
	}
	for _, name := range topics {
		if a.unreliable[name] { // its copy is faulty or unknown
			return fmt.Sprintf("the topic %s is %s", name, a.topics[name].State)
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
		if o.Promoted {
			advice = "no run copies those after a promotion, so reset it on the target"
		}
		v.Offsets = append(v.Offsets, Offset{o.Partition.Topic, o.Partition.Index, o.Source.At, o.Translated, o.Target.At})
		differs = differs || !o.InSync() // InSync: the group would read the same next record on both sides
		behind = behind || o.Translated < 0 || o.Target.At < o.Translated
		neverCopied = neverCopied || !o.Given // Given: a run has committed an offset here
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
	case g.Unreached() != "": // why an offset cannot be committed on the target yet
		v.State, v.Detail = "waiting", g.Unreached()
	case differs:
		v.State, v.Detail = "behind", "a run has yet to commit its latest offsets"
	case g.Share != nil && len(g.Share.Missing) > 0: // group configs that the target lacks
		v.State, v.Detail = "behind", "a run has yet to copy its configs"
	default:
		v.State, v.Safe = "copied", true
	}
	return v
}

// checkListing adds a problem if the list of the source's groups may be incomplete, and one for each of the operator's
// patterns for groups that matches none.
func (a *assessor) checkListing() {
	// A gateway may omit the groups without members from ListGroups, so their names are also read from the offsets
	// topic. Unscanned is the error of that read.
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
	// A pattern that matches no group may be a typing error. If the operator has given the patterns to this very
	// command (Selection), and its verdict is to approve a switch, that must fail.
	if a.Approving && len(a.Options.Selection.Groups) > 0 {
		severity = Error
	}
	for _, pattern := range pair.Unmatched(a.Scope.Groups, names) {
		a.notice(severity, GroupsSubject, "%q matches no group with offsets for the selected topics", pattern)
	}
}
