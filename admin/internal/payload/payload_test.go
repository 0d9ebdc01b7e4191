package payload_test

import (
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/admin/internal/payload"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// text joins the spans, with escapes in «».
func text(r payload.Rendered) string {
	var b strings.Builder
	for _, s := range r.Spans {
		if s.Escape {
			s.Text = "«" + s.Text + "»"
		}
		b.WriteString(s.Text)
	}
	return b.String()
}

func TestRender(t *testing.T) {
	t.Parallel()
	deep := strings.Repeat("[", 5000) + strings.Repeat("]", 5000)
	for _, test := range []struct {
		name, data      string
		cut             bool
		format, applied payload.Format
		want            string
	}{
		{"text", "grüße\n\t😀", false, payload.Auto, payload.Text, "grüße\n\t😀"},
		{"binary", "\x00\x00\x00\x07", false, payload.Auto, payload.Hex, "00 00 00 07"},
		{"invalid UTF-8", "a\xff", false, payload.Auto, payload.Hex, "61 ff"},
		{"invalid UTF-8 as text", "a\xff\x00\ufffd", false, payload.Text, payload.Text, "a«\\xff\\x00»\ufffd"},
		{"direction", "\u202egnp\u2066.exe", false, payload.Auto, payload.Text, `«\u202e»gnp«\u2066».exe`},
		{"invisible", "a\u200b\u3164\u00a0\r\x1bb", false, payload.Auto, payload.Text, `a«\u200b\u3164\u00a0\r\x1b»b`},
		{"a literal escape", `\u202e`, false, payload.Text, payload.Text, `\u202e`},
		{"cut inside a character", "ab\xf0\x9f\x98", true, payload.Auto, payload.Text, "ab"},
		{"ending inside a character", "ab\xf0\x9f", false, payload.Text, payload.Text, `ab«\xf0\x9f»`},
		{"JSON", ` {"n":12345678901234567890,"n":["\"{"]} `, false, payload.JSON, payload.JSON, "{\n  \"n\": 12345678901234567890,\n  \"n\": [\n    \"\\\"{\"\n  ]\n}"},
		{"direction in JSON", "\"\u202e\"", false, payload.JSON, payload.JSON, `"«\u202e»"`},
		{"not JSON", `{"a":`, false, payload.JSON, payload.Text, `{"a":`},
		{"cut JSON", "123", true, payload.JSON, payload.Text, "123"},
		{"deep JSON", deep, false, payload.JSON, payload.Text, deep},
		{"hex dump", "0123456789abcdef<", false, payload.Hex, payload.Hex,
			"00000000  30 31 32 33 34 35 36 37  38 39 61 62 63 64 65 66  |0123456789abcdef|\n00000010  3c" + strings.Repeat(" ", 48) + "|<|"},
	} {
		got := payload.Render([]byte(test.data), test.cut, test.format)
		require.Equal(t, test.applied, got.Format, test.name)
		require.Equal(t, test.want, text(got), test.name)
	}
}

func FuzzRender(f *testing.F) {
	for _, seed := range []string{"", "a\xff\u202e", `{"a":[[[[1,2]]]]}`, "[[[[[[[1,1,1,1,1,1,1,1]]]]]]]", "]]]]"} {
		f.Add([]byte(seed), false)
	}
	f.Fuzz(func(t *testing.T, data []byte, cut bool) {
		for _, format := range []payload.Format{payload.Auto, payload.Text, payload.JSON, payload.Hex} {
			got := text(payload.Render(data, cut, format))
			require.True(t, utf8.ValidString(got))
			require.False(t, strings.ContainsFunc(got, func(r rune) bool { return r != '\n' && r != '\t' && unicode.In(r, unicode.Cc, unicode.Cf) }))
			require.LessOrEqual(t, len(got), 20*len(data))
		}
	})
}
