package cli

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestRecordsCannotControlATerminal(t *testing.T) {
	t.Parallel()
	for toTerminal, want := range map[bool]string{true: `\x1b[2J` + "\t" + `\xff` + "\n", false: "\x1b[2J\t\xff\n"} {
		var out strings.Builder
		write, err := recordWriter(&out, `%k\t%v\n`, toTerminal)
		require.NoError(t, err)
		require.NoError(t, write(&kgo.Record{Key: []byte("\x1b[2J"), Value: []byte{0xff}}))
		require.Equal(t, want, out.String())
	}
}

// Any record survives "consume --json | produce -f json", and no input crashes a parser.
func FuzzInput(f *testing.F) {
	for _, seed := range []string{`{"key":"k","value_base64":"/w==","headers":[{"key":"h"}]}`, "a = b\\\r\n c\n\\u00e9", "@-1h:end", "-10", "producer_byte_rate=1MiB"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		want := &kgo.Record{Key: data, Value: data, Headers: []kgo.RecordHeader{{Key: "h", Value: data}}}
		var line bytes.Buffer
		require.NoError(t, writeJSON(&line, newJSONRecord(want), ""))
		got, err := decodeRecord(line.Bytes())
		require.NoError(t, err)
		require.Equal(t, []any{want.Key, want.Value, want.Headers}, []any{got.Key, got.Value, got.Headers})

		_, _ = decodeRecord(data)
		_, _ = parseQuota(string(data))
		if p, err := parseProperties(data); err == nil {
			_ = p.login(&settled{})
		}
		var s span
		if s.Set(string(data)) == nil {
			require.InDelta(t, 15, s.within(10, 20), 5)
		}
	})
}
