package deletesharegroupoffsets

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/guard"
)

// shape is the request schema for all supported versions.
var shape = guard.Body(0,
	guard.String(), // group
	guard.Array[kmsg.DeleteShareGroupOffsetsRequestTopic](guard.String()),
)
