package topicadmin

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/core/settings"
)

// ReplicationHint ends a refusal that topics.accept_any_replication_factor would prevent.
const ReplicationHint = "To accept it without storing more copies, set topics.accept_any_replication_factor in the gateway."

// CheckNewReplicas is [CheckReplicas] for a new partition. With
// cfg.AcceptAnyReplicationFactor the list may name any brokers, and the caller ignores it.
func CheckNewReplicas(node int32, replicas []int32, cfg settings.Topics) Fault {
	fault := CheckReplicas(node, replicas)
	sorted := slices.Sorted(slices.Values(replicas))
	switch valid := len(sorted) > 0 && sorted[0] >= 0 && len(slices.Compact(sorted)) == len(replicas); {
	case valid && cfg.AcceptAnyReplicationFactor:
		return Fault{}
	case valid && len(replicas) > 1:
		return Refuse(kerr.InvalidReplicaAssignment, "%s %s", *fault.Message, ReplicationHint)
	}
	return fault
}
