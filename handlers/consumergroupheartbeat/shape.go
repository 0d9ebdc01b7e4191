package consumergroupheartbeat

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/guard"
)

// shape is the request schema for all supported versions.
var shape = guard.Body(0,
	guard.String(),            // group
	guard.String(),            // member ID
	guard.Int32(),             // member epoch
	guard.String().Nullable(), // instance ID
	guard.String().Nullable(), // rack
	guard.Int32(),             // rebalance timeout
	guard.Array[string](guard.String()).Nullable(), // subscribed topics
	guard.String().Nullable().Since(1),             // regular expression
	guard.String().Nullable(),                      // assignor
	guard.Array[kmsg.ConsumerGroupHeartbeatRequestTopic](
		guard.UUID(),
		guard.Array[int32](guard.Int32()),
	).Nullable(), // owned partitions
)
