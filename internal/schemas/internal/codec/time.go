package codec

import "time"

// Time is a number in decoded JSON that stands for a timestamp, a date or a time of day.
type Time struct {
	// End is the offset in the JSON after the number.
	End   int
	Value int64
	Kind  *TimeKind
}

// TimeKind is a logical type that counts units since the epoch, or since midnight.
type TimeKind struct {
	Underlying string
	Unit       time.Duration
	Layout     string
	OfDay      bool
}

// Day is the unit of a date.
const Day = 24 * time.Hour

// String returns "" for a number outside the years 1 to 9999, or outside the day.
func (t Time) String() string {
	const firstDay, lastDay = -719_162, 2_932_896
	perDay := int64(Day / t.Kind.Unit)
	days, rest := t.Value/perDay, t.Value%perDay
	if rest < 0 {
		days--
		rest += perDay
	}
	if days < firstDay || days > lastDay || t.Kind.OfDay && days != 0 {
		return ""
	}
	return time.Unix(0, rest*int64(t.Kind.Unit)).UTC().AddDate(0, 0, int(days)).Format(t.Kind.Layout)
}
