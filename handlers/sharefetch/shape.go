package sharefetch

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
	guard.Int32(),             // max wait
	guard.Int32(),             // min bytes
	guard.Int32(),             // max bytes
	guard.Int32(),             // max records
	guard.Int32(),             // batch size
	guard.Int8().Since(2),     // acquire mode
	guard.Bool().Since(2),     // has renewals
	guard.Array[kmsg.ShareFetchRequestTopic](
		guard.UUID(),
		guard.Array[kmsg.ShareFetchRequestTopicPartition](
			guard.Int32(),
			shareapi.AckShape[kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch](),
		),
	),
	guard.Array[kmsg.ShareFetchRequestForgottenTopicsData](guard.UUID(), guard.Array[int32](guard.Int32())),
)
