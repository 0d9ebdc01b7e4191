package protobuf

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzEscapeSource(f *testing.F) {
	f.Add(`package my-db.1st; message M { .my-db.1st.M m = 1 [default = -1.e5]; } // a-b.c`)
	f.Add(`package "a-b"; package /* c */ -; option (a-b.c).d = "a-b.c`)
	f.Fuzz(func(t *testing.T, text string) {
		if strings.Contains(text, escapeMark[1:]) {
			t.Skip("a text that holds the escape mark cannot be told from an escaped one")
		}
		escaped := escapeSource(text)
		require.Equal(t, text, restore(escaped))
		require.Equal(t, strings.Count(text, "\n"), strings.Count(escaped, "\n"), "errors keep their lines")
	})
}
