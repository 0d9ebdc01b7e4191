package txnoffsetcommit

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/guard"
)

// shape is the request schema for all supported versions.
var shape = guard.Body(3,
	guard.String(),                     // transactional ID
	guard.String(),                     // group
	guard.Int64(),                      // producer ID
	guard.Int16(),                      // producer epoch
	guard.Int32().Since(3),             // generation or member epoch
	guard.String().Since(3),            // member ID
	guard.String().Nullable().Since(3), // instance ID
	guard.Array[kmsg.TxnOffsetCommitRequestTopic](
		guard.String().Until(5), // topic
		guard.UUID().Since(6),   // topic ID
		guard.Array[kmsg.TxnOffsetCommitRequestTopicPartition](
			guard.Int32(),             // partition
			guard.Int64(),             // offset
			guard.Int32().Since(2),    // leader epoch
			guard.String().Nullable(), // metadata
		),
	),
)
