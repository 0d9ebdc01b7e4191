package schemas

import "time"

// maxTimes limits [Decoded.Times].
const maxTimes = 10_000

// Time is a number in decoded JSON that stands for a timestamp, a date or a time of day.
type Time struct {
	// End is the offset in the JSON after the number.
	End   int
	value int64
	kind  *avroTimeKind
}

// avroTimeKind is a logical type that counts units since the epoch, or since midnight.
type avroTimeKind struct {
	underlying string
	unit       time.Duration
	layout     string
	ofDay      bool
}

const day = 24 * time.Hour

var avroTimeKinds = map[string]*avroTimeKind{
	"date":                   {"int", day, time.DateOnly, false},
	"time-millis":            {"int", time.Millisecond, time.TimeOnly + ".000", true},
	"time-micros":            {"long", time.Microsecond, time.TimeOnly + ".000000", true},
	"timestamp-millis":       {"long", time.Millisecond, time.DateTime + ".000 UTC", false},
	"timestamp-micros":       {"long", time.Microsecond, time.DateTime + ".000000 UTC", false},
	"timestamp-nanos":        {"long", time.Nanosecond, time.DateTime + ".000000000 UTC", false},
	"local-timestamp-millis": {"long", time.Millisecond, time.DateTime + ".000", false},
	"local-timestamp-micros": {"long", time.Microsecond, time.DateTime + ".000000", false},
	"local-timestamp-nanos":  {"long", time.Nanosecond, time.DateTime + ".000000000", false},
}

// String returns "" for a number outside the years 1 to 9999, or outside the day.
func (t Time) String() string {
	const firstDay, lastDay = -719_162, 2_932_896
	perDay := int64(day / t.kind.unit)
	days, rest := t.value/perDay, t.value%perDay
	if rest < 0 {
		days--
		rest += perDay
	}
	if days < firstDay || days > lastDay || t.kind.ofDay && days != 0 {
		return ""
	}
	return time.Unix(0, rest*int64(t.kind.unit)).UTC().AddDate(0, 0, int(days)).Format(t.kind.layout)
}
