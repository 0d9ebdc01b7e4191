package iggytest

import (
	"fmt"
	"hash/crc32"
	"os"
	"testing"
)

// Format is a value of the gateway's setting iggy.format.
type Format string

// The formats.
const (
	RecordFormat Format = "record"
	BatchFormat  Format = "batch"
)

// ForcedFormat returns the value of IGGY_TEST_FORMAT, which may be empty. It panics if that names no format.
func ForcedFormat() Format {
	f := Format(os.Getenv("IGGY_TEST_FORMAT"))
	if f != "" && f != RecordFormat && f != BatchFormat {
		panic(fmt.Sprintf("iggytest: IGGY_TEST_FORMAT is %q, and must be %s or %s", f, RecordFormat, BatchFormat))
	}
	return f
}

// Formats returns the formats to test on a server: the forced one, or else both. Server 0.8 always
// has only the record format.
func Formats(v Version) []Format {
	switch forced := ForcedFormat(); {
	case v == V08:
		return []Format{RecordFormat}
	case forced != "":
		return []Format{forced}
	}
	return []Format{RecordFormat, BatchFormat}
}

// FormatFor chooses one of Formats by the test's name, so a test has the same format in every run.
func FormatFor(t testing.TB, v Version) Format {
	t.Helper()
	formats := Formats(v)
	format := formats[int(crc32.ChecksumIEEE([]byte(t.Name()))>>1)%len(formats)]
	t.Logf("iggy.format is %s", format)
	return format
}

// Flags select the format on the gateway's command line. The record format has none, so that
// releases without the setting start too.
func (f Format) Flags() []string {
	if f == BatchFormat {
		return []string{"--iggy.format=" + string(f)}
	}
	return nil
}
