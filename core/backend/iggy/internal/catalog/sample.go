package catalog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// If the journal does not have a topic's format, the gateway finds it out from a sample of the messages. The sample has
// several messages from both ends of a partition, because even in a topic of the batch format, any one message may be a
// native client's.
const (
	sampleMessages   = 16        // at each end
	sampleBytes      = 256 << 10 // at each end, if the messages have the partition's mean size
	samplePartitions = 3         // how many partitions with messages are sampled
)

// Sample is what the messages at both ends of a partition show.
type Sample struct {
	// Messages is the number of messages that were read.
	Messages int
	// First is the lowest Kafka offset of the batches among those messages, and Next follows the highest. Both are 0 if
	// no message has the batch format.
	First, Next int64
}

// SamplePartition reads both ends of a partition. It fails only if it could read no message.
func SamplePartition(ctx context.Context, server driver.Messages, at driver.Topic, p iggcon.PartitionContract) (s Sample, _ error) {
	count := uint32(max(1, min(sampleMessages, sampleBytes*p.MessagesCount/max(p.SizeBytes, 1)))) // #nosec G115 -- at most sampleMessages
	var failure error
	for _, from := range []iggcon.PollingStrategy{iggcon.OffsetPollingStrategy(0), iggcon.LastPollingStrategy()} {
		polled, err := server.Poll(ctx, at, p.Id, from, count)
		n := len(polled.Messages)
		lacksLast := from.Kind == iggcon.POLLING_LAST && n > 0 && polled.Messages[n-1].Header.Offset < polled.Current
		if errors.Is(err, driver.ErrReplyTooLarge) || lacksLast {
			polled.Release()
			polled, err = server.Poll(ctx, at, p.Id, from, 1)
		}
		for i := range polled.Messages {
			if b, _, ok := message.CountedBatch(&polled.Messages[i]); ok {
				if s.Next == 0 {
					s.First = b.BaseOffset
				}
				s.Next = max(s.Next, b.LastOffset()+1)
			}
		}
		s.Messages += len(polled.Messages)
		failure = cmp.Or(failure, err)
		polled.Release()
	}
	if s.Messages > 0 {
		return s, nil
	}
	return s, failure
}

// HoldsBatches reports whether samples of a topic's partitions have messages in the batch format.
// It is for topics whose format the journal does not have.
func HoldsBatches(ctx context.Context, server driver.Storage, at driver.Topic) (bool, error) {
	if CheckBatchServer(server.Capabilities()) != nil {
		return false, nil
	}
	details, failure := server.Topic(ctx, at)
	// Empty partitions are skipped. One that has no segments either may still be loading, so it is sampled.
	used := slices.DeleteFunc(details.Partitions, func(p iggcon.PartitionContract) bool { return p.MessagesCount == 0 && p.SegmentsCount > 0 })
	sampled := 0
	for i := 0; i < len(used) && sampled < samplePartitions; i++ {
		s, err := SamplePartition(ctx, server, at, used[i])
		if s.Next > 0 {
			return true, nil
		}
		if s.Messages > 0 {
			sampled++
		}
		failure = cmp.Or(failure, err)
	}
	if sampled == 0 && failure != nil {
		return false, fmt.Errorf("its format is unknown until its messages can be read: %w", failure)
	}
	return false, ctx.Err()
}
