package avro

import (
	"time"

	"github.com/iggykafka/gateway/internal/schemas/internal/codec"
)

// maxTimes limits [codec.Decoded.Times].
const maxTimes = 10_000

var avroTimeKinds = map[string]*codec.TimeKind{
	"date":                   {Underlying: "int", Unit: codec.Day, Layout: time.DateOnly},
	"time-millis":            {Underlying: "int", Unit: time.Millisecond, Layout: time.TimeOnly + ".000", OfDay: true},
	"time-micros":            {Underlying: "long", Unit: time.Microsecond, Layout: time.TimeOnly + ".000000", OfDay: true},
	"timestamp-millis":       {Underlying: "long", Unit: time.Millisecond, Layout: time.DateTime + ".000 UTC"},
	"timestamp-micros":       {Underlying: "long", Unit: time.Microsecond, Layout: time.DateTime + ".000000 UTC"},
	"timestamp-nanos":        {Underlying: "long", Unit: time.Nanosecond, Layout: time.DateTime + ".000000000 UTC"},
	"local-timestamp-millis": {Underlying: "long", Unit: time.Millisecond, Layout: time.DateTime + ".000"},
	"local-timestamp-micros": {Underlying: "long", Unit: time.Microsecond, Layout: time.DateTime + ".000000"},
	"local-timestamp-nanos":  {Underlying: "long", Unit: time.Nanosecond, Layout: time.DateTime + ".000000000"},
}
