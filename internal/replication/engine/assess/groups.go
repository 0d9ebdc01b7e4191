package assess

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
)

// Group says whether a group's consumers can switch.
type Group struct {
	Name string `json:"name"`
	// State is "unknown", "active on source", "waiting", "behind", "incomplete", "copied", "active on target" or "diverged".
	State    string    `json:"state"`
	Safe     bool      `json:"safe"`
	Detail   string    `json:"detail"`
	Offsets  []Offset  `json:"offsets"`
	Problems []Problem `json:"problems,omitempty"`

	// needsFinish says that it is a Kafka Streams application, and that a topic is unfinished.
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

// indexGroups fills readersOf and onSource. Consumers that assign partitions themselves show only by their commits.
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
		old := earlier[g.Name]
		a.onSource[g.Name] = g.OnSource || old != nil && old.Known() &&
			!slices.EqualFunc(old.Offsets, g.Offsets, func(a, b observe.Offset) bool { return a.Source.At == b.Source.At })
		for _, o := range g.Offsets {
			if readers := a.readersOf[o.Partition.Topic]; len(readers) == 0 || readers[len(readers)-1] != g {
				a.readersOf[o.Partition.Topic] = append(readers, g)
			}
		}
	}
}

// commits adds how the commits differ, beyond their lag. A command calls nothing safe while a replica has one to remove.
func (a *assessor) commits() {
	removes := a.run.Removes || a.Run == nil && a.State.Claim.ByGateway()
	_, differences := ReconcileCommits(a.Snapshot, removes)
	a.problems, a.leftovers = append(a.problems, differences...), map[string]observe.Commit{}
	for _, c := range a.Commits.Value.Settings {
		if removes && c.Source == nil && c.Target.Copy {
			a.leftovers[c.Target.Partition.Topic], a.leftovers[observe.GroupPrefix+c.Target.Group] = *c.Target, *c.Target
		}
	}
	if len(a.leftovers) > 0 && a.Approving {
		a.notice(Error, GroupsSubject, "the replica has yet to delete commits that the source has deleted")
	}
}

func (a *assessor) group(g *observe.Group) Group {
	if !g.Known() {
		p := a.unknown(g.Subject(), "", g.Certainty)
		if !p.Temporary {
			p.Message += "; --exclude-groups leaves it out"
		}
		return Group{Name: g.Name, State: "unknown", Detail: p.Message, Offsets: []Offset{}, Problems: []Problem{p}}
	}
	v := a.offsets(g)
	a.skipped(g, &v)
	var late []string
	for _, o := range g.Offsets {
		if o.Late {
			late = append(late, fmt.Sprintf("offset %d of %s", o.Source.At, o.Partition))
		}
	}
	if c, exists := a.leftovers[g.Subject()]; exists && v.Safe {
		v.State, v.Safe, v.Detail = "behind", false, "the replica has yet to delete its offsets for "+c.Partition.Topic
	}
	stored, failed := a.stored(g.Subject())
	switch loss := a.loss(g); {
	case len(late) > 0:
		v.State, v.Safe, v.Detail = "diverged", false, "the source has a commit that the promoted topic lacks: "+strings.Join(late, ", ")
		v.Problems = append(v.Problems, problem(Diverged, Error, g.Subject(), "%s", v.Detail))
	case failed && v.State == "behind":
		v.Detail = reported(stored)
	case a.Same && v.State == "behind":
		v.Detail += ", which it does once all topics have caught up"
	case !v.Safe:
	case loss != "":
		v.State, v.Safe, v.Detail = "incomplete", false, loss
	case g.Active():
	case len(g.Others) > 0:
		v.State, v.Safe = "incomplete", false
		v.Detail = "it also has offsets for topics that are not selected: " + strings.Join(g.Others, ", ")
	case strings.HasPrefix(g.Name, sinkPrefix) && a.unfinished(g, a.ConnectTopics):
		v.State, v.Safe, v.Detail = "waiting", false, "it is a sink connector of Kafka Connect; start the workers on the target after finish"
	case g.Streams:
		v.needsFinish = a.unfinished(g, slices.DeleteFunc(slices.Collect(maps.Keys(a.State.Topics)), func(name string) bool { return !strings.HasPrefix(name, g.Name+"-") }))
		if v.Detail = "Kafka Streams: start it after finish"; !a.Same {
			v.Detail += ", and without its local state"
		}
	case g.Share != nil:
		v.Detail = "share group: records that it has acknowledged beyond its start offsets are delivered again"
	}
	return v
}

// LeftAlone describes a group that is active on the target.
const LeftAlone = "it is active on the target, so its offsets there are left alone"

// skipped adds why a run does not copy a group's commits.
func (a *assessor) skipped(g *observe.Group, v *Group) {
	var severity Severity // a command shows it in the group's state
	if a.Run != nil {
		severity = Warning
	}
	// A commit can be newer than the bounds, so it is beyond the end only if the previous verdict had it too.
	unreachable := slices.ContainsFunc(g.Offsets, func(o observe.Offset) bool { return o.BeyondEnd && !o.Promoted }) &&
		slices.ContainsFunc(a.Previous.Groups, func(old Group) bool { return old.Name == g.Name && old.Detail == v.Detail })
	switch {
	case g.Active():
		v.Problems = append(v.Problems, problem(Skipped, severity, g.Subject(), LeftAlone))
	case a.run.Following && (unreachable || g.Share != nil && g.Share.Unplaced != ""):
		v.Problems = append(v.Problems, problem(Skipped, severity, g.Subject(), "%s", g.Unreached()))
	}
}

// unfinished reports whether finish has yet to be run for one of a group's topics, or for one of some others.
func (a *assessor) unfinished(g *observe.Group, others []string) bool {
	open := func(name string) bool { return a.State.Topics[name] == nil || !a.State.Topics[name].Applied }
	return slices.ContainsFunc(others, open) || slices.ContainsFunc(g.Offsets, func(o observe.Offset) bool { return open(o.Partition.Topic) })
}

// loss describes what keeps a group from reading on the target what it would read on the source, or is empty.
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

// offsets returns what a group's own offsets and members say.
func (a *assessor) offsets(g *observe.Group) Group {
	v := Group{Name: g.Name, Offsets: []Offset{}}
	var differs, earlier, early bool
	advice := "delete it on the target to get those"
	for _, o := range g.Offsets {
		if o.Promoted {
			advice = "no run copies those after a promotion, so reset it on the target"
		}
		v.Offsets = append(v.Offsets, Offset{o.Partition.Topic, o.Partition.Index, o.Source.At, o.Translated, o.Target.At})
		differs, earlier = differs || !o.InSync(), earlier || o.Translated < 0 || o.Target.At < o.Translated
		early = early || !o.Given
	}
	switch {
	case g.Active() && a.onSource[g.Name]:
		v.State, v.Detail = "active on target", "it has members on the source too"
	case g.Active() && earlier:
		v.State, v.Detail = "active on target", "it is behind its offsets on the source; "+advice
	case g.Active() && early:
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

// listing adds the groups that may be missing, and the patterns that match none.
func (a *assessor) listing() {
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
