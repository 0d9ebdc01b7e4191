package cli

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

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

func TestInputFormats(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ format, input, want string }{
		{"", "\ufeffa\r\n\n\xff\x00", "=a|=|=\xff\x00|"},
		{"", "\xff\xfea\x00\r\x00\n\x00", "=a|"}, // UTF-16
		{"", "", ""},
		{`%k %v\n`, "\ufeffa 1 2\r\nb 3", "a=1 2|b=3|"},
		{`%k %v\n`, "a 1\nb\nc 3\n", `a=1|the line does not match --format '%k %v\n'`},
		{`%v{hex}\n`, "0a\r\n", "=\n|"},
		{`%v\n`, "a\n\nb\n", "=a|=|=b|"},
		{`%d %v\n`, "1 a\n2 b\n", "=a|=b|"},
		{`%k\n%v\n`, "a\n1\n", "a=1|"},
		{`%V{ascii} %v\n`, "3 a\nb\n", "=a\nb|"},
		{`%v`, "a\r\nb", "=a\r\nb|"},
	} {
		read, err := recordReader(strings.NewReader(test.input), test.format)
		require.NoError(t, err)
		got := ""
		for err == nil {
			var r *kgo.Record
			if r, err = read(); err == nil {
				got += string(r.Key) + "=" + string(r.Value) + "|"
			} else if !errors.Is(err, io.EOF) {
				got += err.Error()
			}
		}
		require.Equal(t, test.want, got, "%s: %q", test.format, test.input)
	}
}

func TestWatchdogExpiresOnlyWithoutProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		expired := make(chan struct{}, 1)
		w := newWatchdog(time.Minute, func() { expired <- struct{}{} })
		for range 5 {
			w.sent()
		}
		for range 5 {
			time.Sleep(50 * time.Second)
			w.completed(func() { time.Sleep(time.Hour) })
		}
		time.Sleep(time.Hour)
		require.Empty(t, expired)
		w.sent()
		<-expired
	})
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
