package topicadmin

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/cluster"
)

// Reassignment collects the leaders that a request chooses for partitions.
type Reassignment map[backend.Partition]int32

// Add records that p is to move to the first broker in replicas. It ignores an empty list.
func (r Reassignment) Add(p backend.Partition, replicas []int32) {
	if len(replicas) > 0 {
		r[p] = replicas[0]
	}
}

// AddNew is Add for a new partition. It also ignores a list that does not begin with one of several running gateways,
// which topics.accept_any_replication_factor allows.
func (r Reassignment) AddNew(topics backend.Topics, p backend.Partition, replicas []int32) {
	if gateways := cluster.GatewaysOf(topics); gateways != nil && len(replicas) > 0 {
		if _, running := gateways.Membership().Gateway(replicas[0]); running {
			r.Add(p, replicas)
		}
	}
}

// Apply moves the partitions and waits for their leaders, if the backend is a [backend.Reassigner].
func (r Reassignment) Apply(ctx context.Context, topics backend.Topics) Fault {
	reassigner, ok := backend.As[backend.Reassigner](topics)
	if !ok || len(r) == 0 {
		return Fault{}
	}
	if err := reassigner.Reassign(ctx, r); err != nil {
		return Refuse(kerr.RequestTimedOut, "Not all partitions have reached the chosen gateway yet; they may still move.")
	}
	return Fault{}
}
