package streams

import (
	"iter"
	"slices"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/internal/machine"
	"github.com/iggykafka/gateway/coordinator/internal/streams/sticky"
	"github.com/iggykafka/gateway/coordinator/internal/streams/topology"
)

// This file builds the parts of responses that describe a streams group. The group's "plan" holds
// its topology, its topics and the tasks that follow from them. A member's "target" is the set of
// tasks that the assignor has chosen for it. Its "held" tasks are assigned or not yet revoked.

// Describe returns the group as StreamsGroupDescribe shows it.
func (g *Group) Describe() coordinator.StreamsDescription {
	d := coordinator.StreamsDescription{
		Group: g.ID, Type: g.Type, State: g.State(), Epoch: g.Epoch, AssignmentEpoch: g.AssignmentEpoch, Assignor: assignorName,
		Topology: g.plan.layout.Topology, // has the internal topics' partition counts once all topics are ready
	}
	for _, m := range g.Members {
		d.Members = append(d.Members, coordinator.StreamsMember{
			MemberID: m.ID, InstanceID: machine.NilIfZero(m.Instance), RackID: machine.NilIfZero(m.Rack), Epoch: m.Epoch,
			ClientID: m.ClientID, ClientHost: m.ClientHost, TopologyEpoch: m.topologyEpoch, ProcessID: m.process,
			Endpoint: machine.NilIfZero(m.endpoint), Tags: m.tags, TaskOffsets: m.offsets, TaskEndOffsets: m.endOffsets,
			Assignment: g.plan.toResponse(m.assignment()), Target: g.plan.toResponse(m.target),
		})
	}
	return d
}

// Upper bounds for the bytes that the parts of a description take, without their strings. Each of
// these counts as one entry: an element of the topology, a whole task list, a client tag, a task offset.
const (
	describedGroupBytes  = 1024
	describedMemberBytes = 1024
	describedEntryBytes  = 256
	describedTaskBytes   = 40
)

// DescriptionSize returns an upper bound for the size of what Describe returns.
func (g *Group) DescriptionSize() int64 {
	spec := g.plan.topology.Spec()
	entries, textBytes := topology.Measure(spec)
	longestID, tasks := 0, 0
	for _, s := range spec.Subtopologies {
		longestID = max(longestID, len(s.ID))
	}
	for _, m := range g.Members {
		n := len(m.held) + len(m.target.Active) + len(m.target.Standby)
		// Each subtopology has up to four lists: active and standby, in the assignment and the target.
		lists := min(n, 4*len(spec.Subtopologies))
		tasks, entries, textBytes = tasks+n, entries+lists+m.tagAndOffsetCount(), textBytes+lists*longestID+m.textSize()
	}
	return int64(describedGroupBytes + len(g.ID) + g.MemberCount*describedMemberBytes + entries*describedEntryBytes + tasks*describedTaskBytes + textBytes)
}

// bySubtopology splits a sorted list of tasks by subtopology, and yields each subtopology with the
// partition numbers of its tasks.
func (p *plan) bySubtopology(tasks []task) iter.Seq2[coordinator.Subtopology, []int32] {
	return func(yield func(coordinator.Subtopology, []int32) bool) {
		var partitions []int32
		for i, t := range tasks {
			partitions = append(partitions, t.Partition)
			if i+1 < len(tasks) && tasks[i+1].Subtopology == t.Subtopology {
				continue
			}
			if !yield(p.topology.Spec().Subtopologies[t.Subtopology], partitions) {
				return
			}
			partitions = nil
		}
	}
}

// toResponse converts an assignment, which identifies subtopologies by index, to the form used in
// responses, which identifies them by ID.
func (p *plan) toResponse(a sticky.Assignment) coordinator.TaskAssignment {
	list := func(tasks []task) (out []coordinator.Tasks) {
		for s, partitions := range p.bySubtopology(tasks) {
			out = append(out, coordinator.Tasks{Subtopology: s.ID, Partitions: partitions})
		}
		return out
	}
	return coordinator.TaskAssignment{Active: list(a.Active), Standby: list(a.Standby)}
}

// endpointPartitions lists the partitions of each member that has an endpoint, so that interactive
// queries can be routed to it. The result is never nil, because nil means "unchanged" in a
// response.
func (g *Group) endpointPartitions() []coordinator.EndpointPartitions {
	list := make([]coordinator.EndpointPartitions, 0, g.endpointCount)
	for _, m := range g.Members {
		if m.hasEndpoint() {
			a := m.assignment()
			list = append(list, coordinator.EndpointPartitions{
				Endpoint: m.endpoint, Active: g.plan.sourcePartitions(a.Active), Standby: g.plan.sourcePartitions(a.Standby),
			})
		}
	}
	return list
}

// sourcePartitions returns the partitions that sorted tasks read. A source topic may
// have fewer partitions than its subtopology has tasks.
func (p *plan) sourcePartitions(tasks []task) (list []coordinator.TopicPartitions) {
	for s, partitions := range p.bySubtopology(tasks) {
		for _, name := range topology.Inputs(s) {
			// n is the number of these tasks whose partition exists in the topic.
			if n, _ := slices.BinarySearch(partitions, p.topics[name].Partitions); n > 0 {
				list = append(list, coordinator.TopicPartitions{Name: name, Partitions: partitions[:n:n]})
			}
		}
	}
	return list
}
