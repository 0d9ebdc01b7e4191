package offsetfile

import (
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTimesAsPeopleWriteThem(t *testing.T) {
	want := time.Date(2026, 12, 25, 10, 29, 21, 517e6, time.UTC)
	for _, value := range []string{`"2026-12-25 10:29:21.517Z"`, `"2026-12-25T10:29:21.517+0000"`, `"2026-12-25T11:29:21.517+01:00"`, `1798194561517`} {
		f, err := Read(strings.NewReader("\ufeff" + `{"group":"g","topic":"a","partition":0,"offset":2,"time":` + value + "}\r\n"))
		require.NoError(t, err, value)
		require.Equal(t, want, f.lines[0].committed(time.Time{}).CommitTime, value)
	}
}

func TestLineEnds(t *testing.T) {
	for _, end := range []string{"\n", "\r\n", "\r"} {
		f, err := Read(iotest.OneByteReader(strings.NewReader(`{"group":"g","topic":"a","partition":0,"offset":2}` + end + end +
			`{"group":"g","topic":"a","partition":1,"offset":2}` + end)))
		require.NoError(t, err)
		require.Len(t, f.lines, 2)
		require.Equal(t, 3, f.lines[1].number)
	}
}

func TestErrorsNameTheCause(t *testing.T) {
	for file, want := range map[string]string{
		"[\n  {\n    \"group\": \"g\"\n  }\n]\n":                 "line 1 begins a JSON array; write one JSON object on each line, as jq -c '.[]' does",
		`{"group":"g","topic":"a","partition":"0","offset":"2"}`: "partition must be a number",
		"{\"group\":\"caf\xe9\"}":                                "line 1 is not valid UTF-8",
		`{"group":7}`:                                            "group must be a string",
		`{"time":"25/12/2026"}`:                                  `time "25/12/2026" is ambiguous`,
		"{\n":                                                    "write one JSON object on each line",
		"7":                                                      "write one JSON object on each line",
	} {
		_, err := Read(strings.NewReader(file))
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "\n")
	}
}
