package sharegroupdescribe

import "github.com/iggykafka/gateway/core/guard"

// shape is the request schema for all supported versions.
var shape = guard.Body(0,
	guard.Array[string](guard.String()), // group IDs
	guard.Bool(),                        // include authorized operations
)
