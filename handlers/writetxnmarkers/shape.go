package writetxnmarkers

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/guard"
)

// shape is the request schema for all supported versions.
var shape = guard.Body(1,
	guard.Array[kmsg.WriteTxnMarkersRequestMarker](
		guard.Int64(), // producer id
		guard.Int16(), // producer epoch
		guard.Bool(),  // committed
		guard.Array[kmsg.WriteTxnMarkersRequestMarkerTopic](
			guard.String(),
			guard.Array[int32](guard.Int32()),
		),
		guard.Int32(),         // coordinator epoch
		guard.Int8().Since(2), // transaction version
	),
)
