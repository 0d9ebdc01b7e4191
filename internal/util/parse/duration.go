package parse

import (
	"fmt"
	"math/big"
	"regexp"
	"strings"
	"time"
)

const day = 24 * time.Hour

var durationUnits = map[string]time.Duration{
	"ns": time.Nanosecond, "us": time.Microsecond, "µs": time.Microsecond, "μs": time.Microsecond,
	"ms": time.Millisecond, "msec": time.Millisecond, "millisecond": time.Millisecond, "milliseconds": time.Millisecond,
	"s": time.Second, "sec": time.Second, "secs": time.Second, "second": time.Second, "seconds": time.Second,
	"m": time.Minute, "min": time.Minute, "mins": time.Minute, "minute": time.Minute, "minutes": time.Minute,
	"h": time.Hour, "hr": time.Hour, "hrs": time.Hour, "hour": time.Hour, "hours": time.Hour,
	"d": day, "day": day, "days": day,
	"w": 7 * day, "week": 7 * day, "weeks": 7 * day,
}

var (
	durationTerm = regexp.MustCompile(`^(` + digits + `)\s*(\pL+)\s*`)
	// isoDuration matches ISO 8601 without years and months, which have no fixed length.
	isoDuration = regexp.MustCompile(`(?i)^P((?:[\d.]+[WD])*)(?:T((?:[\d.]+[HMS])+))?$`)
)

// Duration reads 500ms, 1h30m, 7d, "5 minutes" or PT1H. A day has 24 hours. Only zero needs
// no unit.
func Duration(text string) (time.Duration, error) {
	const expected = "a duration; write a number and a unit, such as 500ms, 30s, 5m, 24h or 7d"
	text = strings.TrimSpace(text)
	if r, ok := rational(text); ok {
		if r.Sign() == 0 {
			return 0, nil
		}
		return 0, fmt.Errorf("%s has no unit; write %[2]sms for milliseconds or %[2]ss for seconds", quote(text), text)
	}
	rest, negative := strings.CutPrefix(text, "-")
	if !negative {
		rest = strings.TrimPrefix(rest, "+")
	}
	if m := isoDuration.FindStringSubmatch(rest); m != nil {
		rest = strings.ToLower(m[1] + m[2])
	}
	if rest == "" || len(rest) > maxNumber {
		return 0, invalid(text, expected)
	}
	total := new(big.Rat)
	for rest != "" {
		m := durationTerm.FindStringSubmatch(rest)
		if m == nil {
			return 0, invalid(text, expected)
		}
		if m[2] == "M" {
			return 0, fmt.Errorf("%s is ambiguous: write m for minutes, or days instead of months", quote(text))
		}
		count, ok := rational(m[1])
		unit, known := durationUnits[strings.ToLower(m[2])]
		if !ok || !known {
			return 0, invalid(text, expected)
		}
		total.Add(total, count.Mul(count, big.NewRat(int64(unit), 1)))
		rest = rest[len(m[0]):]
	}
	if negative {
		total.Neg(total)
	}
	n, ok := truncate(total)
	if !ok {
		return 0, fmt.Errorf("%s is too long; the maximum is 292 years", quote(text))
	}
	return time.Duration(n), nil
}

// FormatDuration writes a duration without trailing zero units: 5m, not 5m0s.
func FormatDuration(d time.Duration) string {
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}
