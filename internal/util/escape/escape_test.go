package escape_test

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/internal/util/escape"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestTextAndUnique(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ in, text, unique string }{
		{"", "", ""},
		{"größe 数 🙂\ufffd", "größe 数 🙂\ufffd", "größe 数 🙂\ufffd"},
		{`domain\name`, `domain\name`, `domain\name`},
		{`"name"`, `"name"`, `"name"`},
		{"a\nb", `a\nb`, `"a\nb"`},
		{`"a\nb"`, `"a\nb"`, `"\"a\\nb\""`},
		{"\x1b[2J\r\t\x00\x7f", `\x1b[2J\r\t\x00\x7f`, `"\x1b[2J\r\t\x00\x7f"`},
		{"\u009b\u202e\u200b\xff", `\u009b\u202e\u200b\xff`, `"\u009b\u202e\u200b\xff"`},
	} {
		require.Equal(t, c.text, escape.Text(c.in))
		require.Equal(t, c.unique, escape.Unique(c.in))
	}
}

func TestErrorKeepsOnlyTheLineBreaksOfJoin(t *testing.T) {
	t.Parallel()
	require.NoError(t, escape.Error(nil))
	first, second := fmt.Errorf("a\nb: %w", io.EOF), errors.New("c\x1b\n")
	for want, err := range map[string]error{
		`a\nb: EOF`:                          first,
		`a\nb: EOF` + "\n" + `c\x1b\n`:       errors.Join(first, second),
		`\t: a\nb: EOF` + "\n" + `c\x1b\n\r`: fmt.Errorf("\t: %w\r", errors.Join(first, second)),
		`a\nb: EOF, c\x1b\n`:                 fmt.Errorf("%w, %w", first, second),
	} {
		require.EqualError(t, escape.Error(err), want)
		require.EqualError(t, escape.Error(escape.Error(err)), want)
		require.ErrorIs(t, escape.Error(err), io.EOF)
	}
}

func FuzzEscape(f *testing.F) {
	f.Add("a\n\xff\u202e")
	f.Add(`"\n"`)
	f.Fuzz(func(t *testing.T, s string) {
		text, unique := escape.Text(s), escape.Unique(s)
		require.True(t, utf8.ValidString(text+unique))
		for _, r := range text + unique {
			require.True(t, unicode.IsPrint(r), "%q", r)
		}
		require.Equal(t, text, escape.Text(text))
		if unique != s {
			original, err := strconv.Unquote(unique)
			require.NoError(t, err)
			require.Equal(t, s, original)
			require.NotEqual(t, unique, escape.Unique(unique))
		}
	})
}
