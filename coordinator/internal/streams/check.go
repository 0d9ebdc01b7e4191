package streams

import (
	"fmt"
	"slices"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/internal/codec"
	"github.com/iggykafka/gateway/coordinator/internal/machine"
	"github.com/iggykafka/gateway/coordinator/internal/streams/topology"
)

// Check rejects a heartbeat that no group would accept. It is called before the group is
// looked up, so that no group is created or locked for an invalid request. Where Kafka has the
// same check, the message is Kafka's. The Outcome holds the error, and is zero for a valid request.
func Check(cfg *coordinator.Config, r coordinator.StreamsHeartbeatRequest, s Settings) (Heartbeat, machine.Outcome) {
	h := Heartbeat{Request: r, Settings: s}
	if problem := validateFields(r); problem != "" {
		return h, machine.Refuse(coordinator.InvalidRequest, "%s", problem)
	}
	if len(r.Group) > codec.MaxString {
		return h, machine.Refuse(coordinator.InvalidGroupID, "GroupId is longer than %d bytes.", codec.MaxString)
	}
	size, longest := measure(r)
	switch {
	case longest > codec.MaxString:
		return h, machine.Refuse(coordinator.InvalidRequest, "An ID, name, tag or config is longer than %d bytes.", codec.MaxString)
	case size > cfg.MaxMemberBytes:
		return h, machine.Refuse(coordinator.InvalidRequest, "The member's metadata and topology exceed groups.max_member_bytes (%d).", cfg.MaxMemberBytes)
	case r.Topology == nil:
		return h, machine.Outcome{}
	}
	var err error
	if h.topology, err = topology.New(*r.Topology); err != nil {
		return h, machine.Refuse(coordinator.StreamsInvalidTopology, "%v", err)
	}
	return h, machine.Outcome{}
}

// validateFields returns what is wrong with the fields of a request, or "".
func validateFields(r coordinator.StreamsHeartbeatRequest) string {
	joins := r.Epoch == coordinator.JoinEpoch
	switch {
	case machine.IsBlank(&r.MemberID):
		return "MemberId can't be empty."
	case machine.IsBlank(&r.Group):
		return "GroupId can't be empty."
	case machine.IsBlank(r.InstanceID):
		return "InstanceId can't be empty."
	case machine.IsBlank(r.RackID):
		return "RackId can't be empty."
	case joins && r.RebalanceTimeout < 0:
		return "RebalanceTimeoutMs must be provided in first request."
	case joins && (r.Owned == nil || r.Owned.Active == nil || len(r.Owned.Active) > 0):
		return "ActiveTasks must be empty when (re-)joining."
	case joins && (r.Owned.Standby == nil || len(r.Owned.Standby) > 0):
		return "StandbyTasks must be empty when (re-)joining."
	case joins && (r.Owned.Warmup == nil || len(r.Owned.Warmup) > 0):
		return "WarmupTasks must be empty when (re-)joining."
	case joins && r.Topology == nil:
		return "Topology must be non-null when (re-)joining."
	case r.Epoch == coordinator.StaticLeaveEpoch && r.InstanceID == nil:
		return "InstanceId can't be null."
	case r.Epoch < coordinator.StaticLeaveEpoch:
		return fmt.Sprintf("MemberEpoch is %d, but must be greater than or equal to -2.", r.Epoch)
	case r.Owned != nil && (r.Owned.Active == nil || r.Owned.Standby == nil || r.Owned.Warmup == nil):
		return "If one task-type is non-null, all must be non-null."
	case !joins && r.Topology != nil:
		return "Topology can only be provided when (re-)joining."
	}
	return ""
}

// measure returns the total size of the request's strings that the group may retain, and the length
// of the longest one.
func measure(r coordinator.StreamsHeartbeatRequest) (size, longest int) {
	add := func(texts ...string) {
		for _, s := range texts {
			size, longest = size+1+len(s), max(longest, len(s))
		}
	}
	addPairs := func(pairs []coordinator.KeyValue) {
		for _, pair := range pairs {
			add(pair.Key, pair.Value)
		}
	}
	add(r.MemberID, machine.ValueOr(r.InstanceID, ""), machine.ValueOr(r.RackID, ""), machine.ValueOr(r.ProcessID, ""), machine.ValueOr(r.Endpoint, coordinator.Endpoint{}).Host)
	addPairs(r.Tags)
	for _, offset := range slices.Concat(r.TaskOffsets, r.TaskEndOffsets) {
		add(offset.Subtopology)
	}
	spec := machine.ValueOr(r.Topology, coordinator.Topology{})
	add(spec.Topics()...)
	for _, s := range spec.Subtopologies {
		add(s.ID)
		for _, group := range s.Copartitioned {
			size++
			add(group...)
		}
		for _, topic := range slices.Concat(s.RepartitionSources, s.Changelogs) {
			addPairs(topic.Configs)
		}
	}
	return size, longest
}

// checkTasks rejects a heartbeat that reports running (owned) tasks that the topology does not
// have. It accepts those that the group still records for the member (m.held), because their
// partitions may have been deleted. Nothing is checked while the group's topics are missing or
// have the wrong partition counts, because the number of tasks is unknown then.
func (p *plan) checkTasks(m *member, owned *coordinator.TaskAssignment) machine.Outcome {
	if owned == nil || p.layout.Problem != nil {
		return machine.Outcome{}
	}
	for _, list := range slices.Concat(owned.Active, owned.Standby, owned.Warmup) {
		i, ok := p.topology.Index(list.Subtopology)
		if !ok {
			return machine.Refuse(coordinator.InvalidRequest, "Subtopology %s does not exist in the topology.", list.Subtopology)
		}
		for _, partition := range list.Partitions {
			n := p.layout.Tasks[i]
			if _, held := m.held[task{Subtopology: i, Partition: partition}]; !held && (partition < 0 || partition >= n) {
				return machine.Refuse(coordinator.InvalidRequest,
					"Task %d for subtopology %s is invalid. Number of tasks for this subtopology: %d", partition, list.Subtopology, n)
			}
		}
	}
	return machine.Outcome{}
}
