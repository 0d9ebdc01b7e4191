package migrate

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/internal/feature/migrate/cluster"
	"github.com/iggykafka/gateway/internal/feature/migrate/state"
)

// assessment is what decides, beside a group's own offsets, whether it can switch.
type assessment struct {
	state *state.State
	// connect are the topics of Kafka Connect.
	connect []string
	// faulty has the states of the topics whose copy is faulty.
	faulty map[string]string
	// starts has the target's log start offset where it has deleted records that the source still has.
	starts map[cluster.Partition]int64
}

// markCommitting finds consumers that assign partitions themselves, by their commits since an earlier read.
func markCommitting(groups, earlier []*group) {
	before := map[string]*group{}
	for _, g := range earlier {
		before[g.name] = g
	}
	for _, g := range groups {
		if old := before[g.name]; old != nil && !slices.EqualFunc(old.offsets, g.offsets, func(a, b groupOffset) bool { return a.source.At == b.source.At }) {
			g.onSource = true
		}
	}
}

func (a *assessment) groupStatus(g *group) GroupStatus {
	status := g.status()
	status.blocksFinish = a.state.Claim.Same && g.onSource
	stored, failed := a.state.Problems[g.subject()]
	switch loss := a.loss(g); {
	case g.divergence() != "":
		status.State, status.Safe, status.Detail = "diverged", false, g.divergence()
	case failed && status.State == "behind":
		status.Detail = reported(stored)
	case a.state.Claim.Same && status.State == "behind":
		status.Detail += ", which it does once all topics have caught up"
	case !status.Safe:
	case loss != "":
		status.State, status.Safe, status.Detail = "incomplete", false, loss
	case g.active():
	case len(g.others) > 0:
		status.State, status.Safe = "incomplete", false
		status.Detail = "it also has offsets for topics that are not selected: " + strings.Join(g.others, ", ")
	case strings.HasPrefix(g.name, sinkPrefix) && a.unfinished(g, a.connect):
		status.State, status.Safe, status.Detail = "waiting", false, "it is a sink connector of Kafka Connect; start the workers on the target after finish"
	case g.streams:
		status.needsFinish = a.unfinished(g, slices.DeleteFunc(slices.Collect(maps.Keys(a.state.Topics)), func(name string) bool { return !strings.HasPrefix(name, g.name+"-") }))
		if status.Detail = "Kafka Streams: start it after finish"; !a.state.Claim.Same {
			status.Detail += ", and without its local state"
		}
	case g.share != nil:
		status.Detail = "share group: records that it has acknowledged beyond its start offsets are delivered again"
	}
	return status
}

// unfinished reports whether finish has yet to be run for one of a group's topics, or for one of some others.
func (a *assessment) unfinished(g *group, others []string) bool {
	open := func(name string) bool { return a.state.Topics[name] == nil || !a.state.Topics[name].Applied }
	return slices.ContainsFunc(others, open) || slices.ContainsFunc(g.offsets, func(o groupOffset) bool { return open(o.partition.Topic) })
}

// loss describes what keeps a group from reading on the target what it would read on the source, or is empty.
func (a *assessment) loss(g *group) string {
	for _, name := range g.changelogs {
		if a.state.Topics[name] == nil {
			return fmt.Sprintf("its state is in the topic %s, which no run has copied", name)
		}
		if state := a.faulty[name]; state != "" {
			return fmt.Sprintf("the topic %s is %s", name, state)
		}
	}
	for _, o := range g.offsets {
		if state := a.faulty[o.partition.Topic]; state != "" {
			return fmt.Sprintf("the topic %s is %s", o.partition.Topic, state)
		}
		if start, expired := a.starts[o.partition]; expired && o.target.At < start {
			return fmt.Sprintf("the target has deleted records of %s that it has yet to read, and that the source still has", o.partition)
		}
	}
	return ""
}

func (g *group) status() GroupStatus {
	status := GroupStatus{Name: g.name, Offsets: []OffsetStatus{}}
	var differs, earlier, early bool
	advice := "delete it on the target to get those"
	for _, o := range g.offsets {
		if o.promoted {
			advice = "no run copies those after a promotion, so reset it on the target"
		}
		status.Offsets = append(status.Offsets, OffsetStatus{o.partition.Topic, o.partition.Index, o.source.At, o.translated, o.target.At})
		differs, earlier = differs || !o.inSync(), earlier || o.translated < 0 || o.target.At < o.translated
		early = early || !o.given
	}
	switch {
	case g.active() && g.onSource:
		status.State, status.Detail = "active on target", "it has members on the source too"
	case g.active() && earlier:
		status.State, status.Detail = "active on target", "it is behind its offsets on the source; "+advice
	case g.active() && early:
		status.State, status.Detail = "active on target", "it started before its offsets were copied, and may have skipped records; "+advice
	case g.active():
		status.State, status.Safe = "active on target", true
	case g.onSource:
		status.State, status.Detail = "active on source", "stop its consumers first"
	case g.waitingFor() != "":
		status.State, status.Detail = "waiting", g.waitingFor()
	case differs:
		status.State, status.Detail = "behind", "a run has yet to commit its latest offsets"
	case g.share != nil && len(g.share.missing) > 0:
		status.State, status.Detail = "behind", "a run has yet to copy its configs"
	default:
		status.State, status.Safe = "copied", true
	}
	return status
}
