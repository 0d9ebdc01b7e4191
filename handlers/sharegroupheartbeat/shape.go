package sharegroupheartbeat

import "github.com/iggykafka/gateway/core/guard"

// shape is the request schema for all supported versions.
var shape = guard.Body(0,
	guard.String(),            // group
	guard.String(),            // member ID
	guard.Int32(),             // member epoch
	guard.String().Nullable(), // rack
	guard.Array[string](guard.String()).Nullable(), // subscribed topics
)
