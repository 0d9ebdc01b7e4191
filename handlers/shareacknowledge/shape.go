package shareacknowledge

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/guard"
	"github.com/iggykafka/gateway/internal/feature/share/shareapi"
)

// shape is the request schema for all supported versions.
var shape = guard.Body(0,
	guard.String().Nullable(), // group
	guard.String().Nullable(), // member
	guard.Int32(),             // session epoch
	guard.Bool().Since(2),     // has renewals
	guard.Array[kmsg.ShareAcknowledgeRequestTopic](
		guard.UUID(),
		guard.Array[kmsg.ShareAcknowledgeRequestTopicPartition](
			guard.Int32(),
			shareapi.AckShape[kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch](),
		),
	),
)
