package streamsgroupdescribe

import "github.com/iggykafka/gateway/core/guard"

// shape is the request schema for all supported versions.
var shape = guard.Body(0,
	guard.Array[string](guard.String()), // groups
	guard.Bool(),                        // include authorized operations
	guard.Bool().Since(1),               // include the topology description
)
