package parse

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

var (
	unixTime = regexp.MustCompile(`^@?(\d{1,19})(s|ms)?$`)
	dateTime = regexp.MustCompile(`^(\d{4})[-/](\d\d)[-/](\d\d)` +
		`(?:[T ](\d\d:\d\d)(:\d\d(?:[.,]\d+)?)?)?` +
		` ?(?:Z|UTC|GMT|([+-]\d\d)(?::?(\d\d))?(?: UTC)?)?$`)
	dayOrMonthFirst = regexp.MustCompile(`^\d\d?[-/.]\d\d?[-/.]\d\d`)
)

// unitsPerSecond gives the unit of a Unix time by its number of digits. Each of these
// lengths covers the years 2001 to 2262.
var unitsPerSecond = map[int]int64{10: 1, 13: 1e3, 16: 1e6, 19: 1e9}

// Time reads a date with an optional time and zone, or a Unix time:
//
//	2026-01-31  2026-01-31T12:00:00Z  "2026-01-31 12:00"  2026-01-31T12:00:00.000+0100
//	1769860800  1769860800000  5000ms
//
// A time without a zone is in UTC, as in Kafka's tools. A Unix time needs the unit s or ms
// unless it is zero or its length shows the unit.
func Time(text string) (time.Time, error) {
	text = strings.TrimSpace(text)
	if m := unixTime.FindStringSubmatch(text); m != nil {
		return unix(m[1], m[2])
	}
	m := dateTime.FindStringSubmatch(strings.ToUpper(text))
	switch {
	case m == nil && dayOrMonthFirst.MatchString(text):
		return time.Time{}, fmt.Errorf("%s is ambiguous: write the date as YYYY-MM-DD", quote(text))
	case m == nil:
		return time.Time{}, fmt.Errorf("%s is not a time; write 2026-01-31, 2026-01-31T12:00:00Z, or a Unix time in seconds or milliseconds", quote(text))
	}
	t, err := time.Parse(time.RFC3339, fmt.Sprintf("%s-%s-%sT%s%s%s:%s",
		m[1], m[2], m[3], cmp.Or(m[4], "00:00"), cmp.Or(m[5], ":00"), cmp.Or(m[6], "+00"), cmp.Or(m[7], "00")))
	if err != nil {
		return time.Time{}, fmt.Errorf("%s is not a valid date and time", quote(text))
	}
	return t.UTC(), nil
}

func unix(number, unit string) (time.Time, error) {
	const year10000 = 253_402_300_800
	n, err := strconv.ParseInt(number, 10, 64)
	perSecond := unitsPerSecond[len(strings.TrimLeft(number, "0"))]
	switch {
	case unit == "s", n == 0:
		perSecond = 1
	case unit == "ms":
		perSecond = 1e3
	case perSecond == 0:
		return time.Time{}, fmt.Errorf("%q is ambiguous: write a date as YYYY-MM-DD, or a Unix time with its unit, as %[1]ss or %[1]sms", number)
	}
	if err != nil || n/perSecond >= year10000 {
		return time.Time{}, fmt.Errorf("%q is too far in the future", number+unit)
	}
	return time.Unix(n/perSecond, n%perSecond*(1e9/perSecond)).UTC(), nil
}
