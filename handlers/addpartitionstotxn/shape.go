package addpartitionstotxn

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/guard"
)

// shape is the request schema for all supported versions.
var shape = guard.Body(3,
	guard.String().Until(3), // transactional ID
	guard.Int64().Until(3),  // producer ID
	guard.Int16().Until(3),  // producer epoch
	guard.Array[kmsg.AddPartitionsToTxnRequestTopic](
		guard.String(),                    // topic
		guard.Array[int32](guard.Int32()), // partitions
	).Until(3),
	guard.Array[kmsg.AddPartitionsToTxnRequestTransaction](
		guard.String(), // transactional ID
		guard.Int64(),  // producer ID
		guard.Int16(),  // producer epoch
		guard.Bool(),   // verify only
		guard.Array[kmsg.AddPartitionsToTxnRequestTransactionTopic](
			guard.String(),                    // topic
			guard.Array[int32](guard.Int32()), // partitions
		),
	).Since(4),
)
