package parse_test

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/internal/util/parse"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// check runs a parser on the spellings of each value, which are separated by |, and on
// the texts that must fail with each message.
func check[T comparable](t *testing.T, read func(string) (T, error), valid map[string]T, invalid map[string]string) {
	t.Helper()
	for texts, want := range valid {
		for text := range strings.SplitSeq(texts, "|") {
			got, err := read(text)
			assert.NoError(t, err, text)
			assert.Equal(t, want, got, text)
		}
	}
	for texts, want := range invalid {
		for text := range strings.SplitSeq(texts, "|") {
			_, err := read(text)
			assert.ErrorContains(t, err, want, text)
		}
	}
}

func TestInt(t *testing.T) {
	check(t, func(text string) (int64, error) { return parse.Int(text, 32) },
		map[string]int64{"20|020|00000000000000000020| +20 |0x14|0o24|2e1": 20, "1_500|1.5e3": 1500, "-08": -8, "2147483647": math.MaxInt32, "-2147483648": math.MinInt32},
		map[string]string{"|x|1.5|1.000|1e-1|1/1|_1|0x|NaN": "not an integer", "1,000|1 000|1'000": "thousands separators", "2147483648|1e999": "out of range"})
}

func TestFloat(t *testing.T) {
	check(t, parse.Float, map[string]float64{"0.5|.5|5e-1|00.50": 0.5, "010|10.": 10},
		map[string]string{"|NaN|Inf|1/2|50%": "not a number", "0,5": "use a point", "1e999": "out of range"})
}

func TestSize(t *testing.T) {
	check(t, parse.Size,
		map[string]int64{"64MiB|64Mi|64 mib|064MiB|67108864|67108864B|64MiB/s": 64 << 20, "1GB|1gb|1000MB|1e9": 1e9, "1.5GiB": 3 << 29, "1TiB": 1 << 40, "0|0KiB": 0, "-1": -1},
		map[string]string{"|MiB|one|1.5|1PB": "not a size", "64M|64m": "64MiB for powers of 1024, or 64MB", "1,5GiB": "ambiguous", "9999999TiB": "too large", "0.5B": "less than one byte"})
	for bytes, text := range map[int64]string{0: "0", 1048588: "1048588", 55 << 20: "55MiB", 3 << 29: "1536MiB"} {
		require.Equal(t, text, parse.FormatSize(bytes))
	}
}

func TestDuration(t *testing.T) {
	check(t, parse.Duration,
		map[string]time.Duration{"7d|1w|168h|7 days|P7D|7D": 168 * time.Hour, "1h30m|1h 30m|1.5h|90 min|PT1H30M|pt90m": 90 * time.Minute, "-1h|-PT1H": -time.Hour, "0|0s": 0},
		map[string]string{"|h|P|PT|P1M|1y|1h-1m|--1h|1:30": "not a duration", "5000": "write 5000ms for milliseconds or 5000s", "1M": "ambiguous", "200000d": "too long"})
	for d, text := range map[time.Duration]string{0: "0s", 10 * time.Second: "10s", 90 * time.Second: "1m30s", 90 * time.Minute: "1h30m", 24 * time.Hour: "24h"} {
		require.Equal(t, text, parse.FormatDuration(d))
	}
}

func TestTime(t *testing.T) {
	ten := time.Date(2026, 12, 25, 10, 0, 0, 0, time.UTC)
	check(t, parse.Time,
		map[string]time.Time{
			"2026-12-25T10:00:00Z|2026-12-25T10:00:00.000|2026-12-25 10:00|2026-12-25t10:00:00z|2026/12/25 10:00:00 UTC": ten,
			"2026-12-25T11:00:00+0100|2026-12-25T11:00:00+01:00|2026-12-25 05:00:00-05|2026-12-25 11:00:00 +0100":        ten,
			"1798192800|@1798192800|1798192800000|1798192800000000|1798192800000000000":                                  ten,
			"2026-12-25": ten.Add(-10 * time.Hour), "5s|5000ms": time.Unix(5, 0).UTC(), "0": time.Unix(0, 0).UTC(),
		},
		map[string]string{
			"20261226|202612261030|5000|01/02/2026|25.12.2026": "ambiguous", "|noon|-5|2026-12-25 10:00 CET": "not a time",
			"2026-02-30|2026-12-25T25:00": "not a valid date", "9999999999999999999|1798192800000s": "too far",
		})
}

func TestWords(t *testing.T) {
	check(t, parse.Bool, map[string]bool{"true|TRUE|yes|On|1": true, "false|No|off|0": false}, map[string]string{"|2|maybe": "not true or false"})
	check(t, func(text string) (string, error) { return parse.Enum(text, "SASL_SSL", "true", "ab", "AB") },
		map[string]string{"sasl_ssl| Sasl-Ssl": "SASL_SSL", "yes|TRUE": "true", "AB": "AB"},
		map[string]string{"|ssl|no|Ab": "is not one of SASL_SSL, true, ab, AB"})
}

func TestAddress(t *testing.T) {
	check(t, func(text string) (string, error) {
		scheme, address, err := parse.Address(text)
		return scheme + " " + address, err
	},
		map[string]string{"h:1| h:1 ": " h:1", "SASL_SSL://h:1|SASL_SSL://h:1/": "SASL_SSL h:1", "tcp://[::1]:1": "tcp [::1]:1", "x://h": "x h", "[::1]": " [::1]"},
		map[string]string{"h:x|h:65536|h:": "invalid port", "a:1,b:2": "is a list", "x://u:p@h:1": "must not contain a user name", "x://h/p|x://|a:b:c": "not an address"})
}

func TestAddressWithStrayCharacters(t *testing.T) {
	for want, addresses := range map[string][]string{
		"a quotation mark":    {"“kafka”", "„kafka:9092“", "‘SSL://kafka:9092’", "«kafka»", `"kafka"`, "'kafka'", "`kafka`"},
		"a space":             {"kafka :9092", "kafka\u00a0:9092"},
		"a control character": {"kafka\r:9092", "kafka\x00", "kafka\u200b", "\ufeffkafka"},
	} {
		for _, address := range addresses {
			_, _, err := parse.Address(address)
			require.ErrorContains(t, err, want, address)
		}
	}
	for _, address := range []string{"kafka_1.example.com.:9092", "bücher.example", "[fe80::1%eth0]:9092"} {
		require.NoError(t, parse.CheckAddressCharacters(address))
	}
}

func TestPath(t *testing.T) {
	env := map[string]string{"HOME": "/home/u", "DIR": "/d"}
	check(t, func(text string) (string, error) {
		return parse.Path(text, func(name string) string { return env[name] })
	},
		map[string]string{"~/x|${HOME}/x|$HOME/x": "/home/u/x", "~": "/home/u", "/a${DIR}": "/a/d", "a$b/~": "a$b/~"},
		map[string]string{"${NONE}/x|$NONE": "variable NONE, which is not set", "~other/x": "write the full path"})
}

// Every accepted value survives formatting, and agrees with the standard library wherever
// that accepts the same text.
func FuzzParsers(f *testing.F) {
	for _, seed := range []string{"020", "1.5GiB", "1h30m", "PT1H", "2026-12-25T10:00:00.5+01:00", "1798192800", "SSL://[::1]:1", "~/${A}", "1e3"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		agree := func(want, got any, err error) {
			t.Helper()
			require.NoError(t, err)
			require.Equal(t, want, got)
		}
		if want, err := strconv.ParseInt(text, 10, 64); err == nil && len(text) < 100 {
			got, err := parse.Int(text, 64)
			agree(want, got, err)
		}
		if want, err := parse.Size(text); err == nil {
			got, err := parse.Size(parse.FormatSize(want))
			agree(want, got, err)
		}
		if want, err := parse.Float(text); err == nil {
			got, err := parse.Float(fmt.Sprint(want))
			require.True(t, err == nil && got == want)
		}
		if want, err := parse.Duration(text); err == nil {
			got, err := parse.Duration(parse.FormatDuration(want))
			agree(want, got, err)
		}
		if want, err := time.ParseDuration(text); err == nil && len(text) < 100 && want.Abs() < 1<<62 {
			got, err := parse.Duration(text)
			require.NoError(t, err)
			require.LessOrEqual(t, (want - got).Abs(), time.Duration(len(text))) // each term is rounded there
		}
		got, err := parse.Time(text)
		if want, stdErr := time.Parse(time.RFC3339Nano, text); stdErr == nil && want.Format(time.RFC3339Nano) == text {
			agree(want.UTC(), got, err)
		}
		if _, want, err := parse.Address(text); err == nil {
			require.Contains(t, text, want)
		}
		_, _ = parse.Path(text, strings.ToLower)
	})
}
