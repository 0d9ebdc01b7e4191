package topicadmin

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/internal/common/topology"
)

// ReplicationHint ends a refusal that topics.accept_any_replication_factor would prevent.
const ReplicationHint = "To accept it without storing more copies, set topics.accept_any_replication_factor in the gateway."

// CheckNewReplicas is [CheckReplicas] for a new partition. With
// cfg.AcceptAnyReplicationFactor the list may name any brokers, and the caller ignores it.
func CheckNewReplicas(node int32, replicas []int32, cfg settings.Topics) Fault {
	return CheckAssignment(nil, node, replicas, cfg)
}

// CheckAssignment is [CheckNewReplicas] for a cluster that may have several gateways. The
// list may then name any one of them. The caller ignores it, because the controller places
// partitions.
func CheckAssignment(topics backend.Topics, node int32, replicas []int32, cfg settings.Topics) Fault {
	fault := checkBrokers(topology.GatewaysOf(topics), node, replicas)
	if fault.OK() && len(replicas) > 1 {
		fault = Refuse(kerr.InvalidReplicaAssignment,
			"The manual partition assignment includes %d brokers, but gateways store no replicas: one serves each partition.", len(replicas))
	}
	sorted := slices.Sorted(slices.Values(replicas))
	switch valid := len(sorted) > 0 && sorted[0] >= 0 && len(slices.Compact(sorted)) == len(replicas); {
	case valid && cfg.AcceptAnyReplicationFactor:
		return Fault{}
	case valid && len(replicas) > 1:
		return Refuse(kerr.InvalidReplicaAssignment, "%s %s", *fault.Message, ReplicationHint)
	}
	return fault
}

// CheckReassignment checks the target of a reassignment. Only one that changes nothing passes.
func CheckReassignment(topics backend.Topics, node int32, p backend.Partition, replicas []int32) Fault {
	gateways := topology.GatewaysOf(topics)
	fault := checkBrokers(gateways, node, replicas)
	if fault.OK() && gateways != nil && (len(replicas) > 1 || replicas[0] != gateways.Leader(p).ID) {
		return Refuse(kerr.InvalidReplicaAssignment, "Partitions cannot be reassigned manually: the controller balances them among the gateways.")
	}
	return fault
}
