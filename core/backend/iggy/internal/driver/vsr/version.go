package vsr

import (
	"context"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/node"
)

// version has the behavior in which the servers differ: v010.go has that of Iggy 0.10, and v09.go that of 0.9.
// codec.Dialect has the differences in their encoding.
type version interface {
	// capabilities adds the version's own capabilities to the common ones.
	capabilities(*driver.Capabilities)
	// exchangeWith is Driver.exchange for a partition.
	exchangeWith(ctx context.Context, p partition, r node.Request) ([]byte, error)
	// poll reads messages, and does not check whether an empty response is true.
	poll(ctx context.Context, p partition, from iggcon.PollingStrategy, count uint32) (driver.Polled, error)
	// committedEnd sends a barrier to a partition, and on a cluster returns its log end offset.
	committedEnd(ctx context.Context, p partition, log *replicatedLog) (uint64, error)
	// changeMetadata is Driver.exchange for a metadata write. It also deals with the write's session if the response
	// is lost.
	changeMetadata(ctx context.Context, r node.Request) error
	// settle implements driver.Unanswered.Settle. lost is nil if the server has responded.
	settle(ctx context.Context, target partition, lost *pool.LostError) error
	// createTopic creates a topic with all of its partitions.
	createTopic(ctx context.Context, t driver.Topic, partitions uint32, options codec.Options) error
	// addPartitions implements driver.Topics.AddPartitions.
	addPartitions(ctx context.Context, t driver.Topic, count uint32) error
	// awaitReplaced waits until the new partitions from first to end-1 cannot be mistaken for
	// those of a deleted topic.
	awaitReplaced(ctx context.Context, t driver.Topic, first, end uint32) error
}
