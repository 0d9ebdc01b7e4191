package endtxn

import "github.com/iggykafka/gateway/core/guard"

// shape is the request schema for all supported versions.
var shape = guard.Body(3,
	guard.String(), // transactional ID
	guard.Int64(),  // producer ID
	guard.Int16(),  // producer epoch
	guard.Bool(),   // commit
)
