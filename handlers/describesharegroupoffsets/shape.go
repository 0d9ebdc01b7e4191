package describesharegroupoffsets

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/guard"
)

// shape is the request schema for all supported versions.
var shape = guard.Body(0,
	guard.Array[kmsg.DescribeShareGroupOffsetsRequestGroup](
		guard.String(),
		guard.Array[kmsg.DescribeShareGroupOffsetsRequestGroupTopic](guard.String(), guard.Array[int32](guard.Int32())).Nullable(),
	),
)
