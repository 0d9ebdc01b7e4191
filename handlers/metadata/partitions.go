package metadata

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
)

// This file builds the partition lists of a Metadata response. A plan is the content of the
// response before it is built, and an entry is one of its topics.

type partition = kmsg.MetadataResponseTopicPartition

// listenerErrorsSince is the first version that knows LISTENER_NOT_FOUND.
const listenerErrorsSince = 6

// singleGatewayPartitions returns a function that lists a topic's partitions when there is only one
// gateway, which is the leader and every replica. Topics with the same leader epoch and replica
// count then have identical partition entries. To save memory, they all use a prefix of one shared
// slice.
func singleGatewayPartitions(p *plan, node int32) func(*entry) []partition {
	lists := map[leadership][]partition{}
	// l is a pair of leader epoch and replica count. n is the highest partition count among the
	// topics that have this pair.
	for l, n := range p.maxPartitionCounts() {
		replicas, list := slices.Repeat([]int32{node}, l.replicas), make([]partition, n)
		for i := range n {
			to := &list[i]
			to.Default()
			to.Partition, to.Leader, to.LeaderEpoch = i, node, l.epoch
			to.Replicas, to.ISR = replicas, replicas
		}
		lists[l] = list
	}
	return func(e *entry) []partition { return lists[e.leadership][:e.partitions:e.partitions] }
}

// multiGatewayPartitions returns a function that lists a topic's partitions when several gateways
// are active. It looks up the leader of each partition.
func multiGatewayPartitions(p *plan, gateways backend.Gateways) func(*entry) []partition {
	return func(e *entry) []partition {
		list := make([]partition, e.partitions)
		for i := range e.partitions {
			// Place returns the leader and the replicas to report. Every replica is reported with
			// the leader's node ID.
			placement := p.cluster.Place(gateways.Leader(backend.Partition{Topic: e.id, Index: i}), e.replicas)
			// The code is set if the partition has no leader, or the leader lacks the client's
			// listener.
			if placement.Code != 0 && p.version < listenerErrorsSince {
				placement.Code = kerr.LeaderNotAvailable.Code
			}
			list[i] = partition{
				ErrorCode: placement.Code, Partition: i, Leader: placement.Leader, LeaderEpoch: placement.Epoch,
				Replicas: placement.Replicas, ISR: placement.Replicas, OfflineReplicas: placement.Offline,
			}
		}
		return list
	}
}
