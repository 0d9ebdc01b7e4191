package survey

import (
	"context"
	"errors"

	"github.com/iggykafka/gateway/core/backend"
)

// This file queries partitions that several gateways share.

// CountLed returns the number of partitions that each gateway leads. Those without a leader count
// for backend.NoGateway.
func CountLed(g backend.Gateways, topics []backend.Topic) map[int32]int {
	counts := map[int32]int{}
	for i := range topics {
		for index := range topics[i].Partitions {
			counts[g.Leader(backend.Partition{Topic: topics[i].ID, Index: index}).ID]++
		}
	}
	return counts
}

// Unreachable reports whether an error means that another gateway has not responded in time.
func Unreachable(err error) bool {
	return errors.Is(err, backend.ErrUnavailable) || errors.Is(err, context.DeadlineExceeded)
}
