package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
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
		require.NoError(t, write(&kgo.Record{Key: []byte("\x1b[2J"), Value: []byte{0xff}}, decoding{}))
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
		{`%k %v\n`, "a 1\n\nb 2\n\n", "a=1|b=2|"},
		{`%p %v\n`, "\n1 a\n\n", "=a|"},
		{"", "a\r", "=a|"},
		{"", "a\rb\nc\rd", "=a\rb|=c\rd|"},
		{"", "a\rb\r", errOnlyCR.Error()},
		{`%k %v\n`, "a 1\rb 2", errOnlyCR.Error()},
	} {
		got, err := readAll(t, strings.NewReader(test.input), test.format, func(r *inputRecord) string { return fmt.Sprintf("%s=%s|", r.Key, r.Value) })
		if err != nil {
			got += errors.Unwrap(err).Error()
		}
		require.Equal(t, test.want, got, "%s: %q", test.format, test.input)
	}
}

// readAll describes the records of an input, up to the first error.
func readAll(t *testing.T, in io.Reader, format string, describe func(*inputRecord) string) (all string, err error) {
	read, err := recordReader(in, format)
	require.NoError(t, err)
	for n := 1; ; n++ {
		r := newInputRecord(n)
		if err := read(r); errors.Is(err, io.EOF) {
			return all, nil
		} else if err != nil {
			return all, fmt.Errorf("%v: %w", r.location, err)
		}
		all += describe(r)
	}
}

func lineAndValue(r *inputRecord) string { return fmt.Sprintf("%d=%s|", r.line, r.Value) }

func TestJSONInput(t *testing.T) {
	t.Parallel()
	for input, want := range map[string]string{
		"{\n  \"value\": \"a\"\n}\n{\n  \"Value\": \"b\"\n}\n":      "1=a|4=b|",
		"[\r\n {\"value\":\"a\"},\r\n {\"value\":\"b\"}\r\n]\r\n[]": "2=a|3=b|",
		"{\"value\":\"a\"}\r\r\ufeff{\"value\":\"b\"}\r":            "1=a|3=b|",
		`{"value":"}\"{\\","headers":[{"key":"h"}]}{"value":"é"}`:   `1=}"{\|1=é|`,
		`{"value":null,"value_base64":"YQ==","headers":null}`:       "1=a|",
	} {
		got, err := readAll(t, strings.NewReader(input), formatJSON, lineAndValue)
		require.NoError(t, err, input)
		require.Equal(t, want, got, input)
	}
	for input, want := range map[string]string{
		"{}\n{\"value\":\"caf\xe9\"}":         "line 2: the JSON is not valid UTF-8 (byte 0xe9); if the encoding is Latin-1",
		"{\x00}\x00":                          "UTF-16",
		`{"value":"\ud800"}`:                  "unpaired surrogate",
		`{"value":"a","value":"b"}`:           `a record has the field "value" twice`,
		`{"key":"a","key_base64":"YQ=="}`:     `both "key" and "key_base64" are set`,
		`{"value_base64":"?"}`:                `"value_base64": illegal base64`,
		`{"content":"a"}`:                     `unknown field "content"`,
		`{"headers":{"a":"b"}}`:               `"headers" must be an array`,
		`{"headers":["a"]}`:                   "a header must be an object",
		`{"partition":"1"}`:                   `"partition" must be an integer`,
		`{"partition":4294967296}`:            `"partition" must be an integer of at most 32 bits`,
		`{"key":"a" "value":"b"}`:             "invalid character",
		`{"key":"a",}`:                        "invalid character",
		"{}\n\n{\"value\":\"a}\n{}":           "record 2 (line 3): a string has no closing quote",
		"{\"value\":\"a\"\n{\"value\":\"b\"}": "line 1: the input ends before the object's closing }",
		`[{"value":"a"}`:                      "the input ends before the array's closing ]",
		"{}\nhello":                           `line 2: unexpected "h"; --format json expects objects`,
	} {
		_, err := readAll(t, strings.NewReader(input), formatJSON, lineAndValue)
		require.ErrorContains(t, err, want, input)
	}
}

func TestHeadersAreLimited(t *testing.T) {
	t.Parallel()
	const count = 2 * maxInputHeaders
	for format, input := range map[string]string{
		formatJSON:       `{"headers":[` + strings.Repeat("{},", count) + "{}]}",
		`%H %h{%k,}%v\n`: fmt.Sprint(count, " ", strings.Repeat(",", count), "\n"),
	} {
		_, err := readAll(t, strings.NewReader(input), format, lineAndValue)
		require.ErrorIs(t, err, errTooManyHeaders, format)
	}
}

func TestWatchdogExpiresOnlyWithoutProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		expired := make(chan struct{}, 1)
		w := newWatchdog(time.Minute, 1<<20, func() { expired <- struct{}{} })
		for range 5 {
			w.sent(1)
		}
		for range 5 {
			time.Sleep(50 * time.Second)
			w.completed(1, func() { time.Sleep(time.Hour) })
		}
		time.Sleep(time.Hour)
		require.Empty(t, expired)
		w.sent(1)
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
		require.NoError(t, writeJSON(&line, newJSONRecord(want, decoding{}), ""))
		got := newInputRecord(1)
		require.NoError(t, jsonReader(&line)(got))
		require.Equal(t, []any{want.Key, want.Value, want.Headers}, []any{got.Key, got.Value, got.Headers})

		if _, err := readAll(t, bytes.NewReader(data), formatJSON, lineAndValue); err == nil && bytes.Count(data, []byte("{")) == 1 && data[0] == '{' {
			require.True(t, json.Valid(data[:bytes.LastIndexByte(data, '}')+1]))
		}
		_, _ = parseQuota(string(data))
		if p, err := parseProperties(data); err == nil {
			_, _ = p.login(data).build()
		}
		var s offsetRange
		if s.Set(string(data)) == nil {
			require.InDelta(t, 15, s.firstOffset(10, 20), 5)
		}
	})
}
