package streams

import (
	"maps"
	"slices"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/internal/streams/sticky"
	"github.com/iggykafka/gateway/coordinator/internal/streams/topology"
)

// plan holds everything, other than the members, that determines a streams group's assignment: the
// topology, the existing topics, the group's configs and the tasks that follow from them. It is
// immutable; a change creates a new plan.
type plan struct {
	topology *topology.Topology
	topics   map[string]coordinator.Topic // the topology's topics that exist, by name
	standbys int                          // the number of standby replicas of each stateful task
	tags     []string                     // the client tag keys over which standby tasks are spread

	layout  topology.Layout     // the number of tasks of each subtopology, or why there are none
	readers map[uuid.UUID][]int // the subtopologies that read a topic
	tasks   int                 // the total number of tasks
	bytes   int64               // the estimated memory of the plan and its tasks
}

func newPlan(t *topology.Topology, topics map[string]coordinator.Topic, standbys int, tags []string) *plan {
	p := &plan{topology: t, topics: topics, standbys: standbys, tags: tags, readers: map[uuid.UUID][]int{}}
	p.layout = t.Layout(func(name string) int32 { return topics[name].Partitions })
	partitions := 0
	for name, topic := range topics {
		p.readers[topic.ID] = t.Readers(name)
		partitions += len(t.Readers(name)) * int(topic.Partitions)
	}
	for _, n := range p.layout.Tasks {
		p.tasks += int(n)
	}
	entries, textBytes := topology.Measure(t.Spec())
	for _, tag := range tags {
		entries, textBytes = entries+1, textBytes+len(tag)
	}
	p.bytes = int64(entries*entryBytes+textBytes) + int64(1+standbys)*(int64(p.tasks)*taskBytes+int64(partitions)*partitionBytes)
	return p
}

// nextPlan returns the plan for the topics and settings that come with a heartbeat, and the reason
// why it differs from the current plan. If nothing has changed, it returns the current plan and "".
func (g *Group) nextPlan(h Heartbeat) (_ *plan, reason string) {
	p, catalog := g.plan, h.Request.Catalog
	if p == nil {
		return newPlan(h.topology, findTopics(h.topology, catalog), h.Standbys, h.Tags), "a member joined"
	}
	if catalog != nil && catalog.Version > g.catalogVersion {
		if topics := findTopics(p.topology, catalog); !maps.Equal(topics, p.topics) {
			return newPlan(p.topology, topics, h.Standbys, h.Tags), "a topic of the topology changed"
		}
	}
	if h.Standbys != p.standbys || !slices.Equal(h.Tags, p.tags) {
		return newPlan(p.topology, p.topics, h.Standbys, h.Tags), "the group's configs changed"
	}
	return p, ""
}

// findTopics returns the topology's topics that exist in catalog, the list of the cluster's topics.
func findTopics(t *topology.Topology, catalog *coordinator.Catalog) map[string]coordinator.Topic {
	topics := map[string]coordinator.Topic{}
	for _, name := range t.Topics() {
		if topic, ok := catalog.Find(name); ok {
			topics[name] = topic
		}
	}
	return topics
}

// assign computes the target assignment if it is outdated. If a delay postpones the computation,
// assign returns the name of that delay. Otherwise it returns "".
func (g *Group) assign(now time.Time, interval time.Duration) (delay string) {
	switch {
	case g.Epoch == g.AssignmentEpoch:
		return ""
	case now.Before(g.initialDelayEnd):
		return "initial rebalance delay"
	case now.Before(g.assignedAt.Add(interval)) || !g.AssignmentDue(now): // AssignmentDue rate-limits large groups
		return "assignment interval"
	}
	p := g.plan
	subtopologies := make([]sticky.Subtopology, len(p.layout.Tasks))
	for i, n := range p.layout.Tasks {
		subtopologies[i] = sticky.Subtopology{Tasks: n, Stateful: len(p.topology.Spec().Subtopologies[i].Changelogs) > 0}
	}
	members := make([]sticky.Member, len(g.Members))
	for i, m := range g.Members {
		members[i] = p.assignorInput(m)
	}
	for i, target := range sticky.Assign(members, subtopologies, p.standbys) {
		g.Members[i].target = target
	}
	g.assignedAt = now
	g.RecordAssignment(now, p.tasks)
	return ""
}

// assignorInput converts a member to the form that the assignor takes. If the member reports an
// offset for a task, it has that task's state on disk.
func (p *plan) assignorInput(m *member) sticky.Member {
	in := sticky.Member{Process: m.process, Previous: m.target}
	for _, key := range p.tags {
		value, _ := m.tag(key)
		in.Tags = append(in.Tags, value)
	}
	for _, offset := range m.offsets {
		if i, ok := p.topology.Index(offset.Subtopology); ok {
			in.Stored = append(in.Stored, task{Subtopology: i, Partition: offset.Partition})
		}
	}
	return in
}
