package cli

import (
	"strconv"
	"time"

	"github.com/iggykafka/gateway/internal/util/parse"
)

// timeForms lists the accepted time formats, for the help of flags.
const timeForms = "2026-01-31, 2026-01-31T12:00:00Z, or Unix seconds or milliseconds"

// timeFlag is the value of a flag that takes a time. It also accepts -1, -2 and -3, the special
// timestamps of ListOffsets.
type timeFlag struct{ time.Time }

// Set implements pflag.Value.
func (t *timeFlag) Set(text string) (err error) {
	if special, err := strconv.ParseInt(text, 10, 64); err == nil && special < 0 && special >= -3 {
		t.Time = time.UnixMilli(special) // Kafka's latest, earliest and max-timestamp
		return nil
	}
	if t.Time, err = parse.Time(text); err == nil && t.UnixMilli() < 0 {
		t.Time = time.UnixMilli(0) // a time before 1970 would be mistaken for a special timestamp
	}
	return err
}

// Type implements pflag.Value.
func (t *timeFlag) Type() string { return "time" }

func (t *timeFlag) String() string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format("2006-01-02T15:04:05.999Z07:00")
}

// withTimeNote returns the command output r with a note that shows how the time was parsed. It adds
// no note if the flag is unset or holds a special timestamp.
func (t *timeFlag) withTimeNote(r result) result {
	if t.UnixMilli() < 0 {
		return r
	}
	return resultWithNote{r, "offsets are for the time " + t.String()}
}
