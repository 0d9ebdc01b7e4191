package topicadmin

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/core/backend"
)

// Reassignment collects the leaders that a request chooses for partitions.
type Reassignment map[backend.Partition]int32

// Add records that p is to move to the broker in replicas. It ignores a list that does not have exactly one broker.
func (r Reassignment) Add(p backend.Partition, replicas []int32) {
	if len(replicas) == 1 {
		r[p] = replicas[0]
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
