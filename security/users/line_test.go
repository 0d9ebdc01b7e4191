package users

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/security"
)

// With CR alone, a leading comment must not swallow the users.
func TestLineEnds(t *testing.T) {
	c := security.NewScramCredential(security.ScramSHA256, []byte("salted"), []byte("salt"), 4096)
	lines := []string{"# users", FormatLine("a", security.ScramSHA256, c), FormatLine("b", security.ScramSHA256, c)}
	for _, end := range []string{"\n", "\r\n", "\r"} {
		_, names, err := parseFile([]byte(strings.Join(lines, end)))
		require.NoError(t, err)
		require.Equal(t, map[string]bool{"a": true, "b": true}, names)
	}
}

// FuzzFile checks that parsing never panics, never quotes the file in an error,
// and round-trips what it accepts.
func FuzzFile(f *testing.F) {
	c := security.NewScramCredential(security.ScramSHA256, []byte("salted"), []byte("salt"), 4096)
	good := FormatLine("a:SCRAM-SHA-512$b", security.ScramSHA256, c)
	f.Add([]byte(good + "\r\n# comment\n\n" + strings.Replace(good, "a:", "b:", 1)))
	f.Add([]byte("\ufeff" + good))
	f.Add([]byte(":SCRAM-SHA-256$4096:$:"))
	f.Add([]byte("\xff\xfe0"))
	f.Fuzz(func(t *testing.T, raw []byte) {
		found, names, err := parseFile(raw)
		if err != nil {
			require.Regexp(t, `^(line \d+: the (line|user)|is encoded in UTF-16,) [a-zA-Z0-9 :;,.#$"-]*$`, err.Error())
			return
		}
		var again bytes.Buffer
		for key, c := range found {
			require.NoError(t, CheckName(key.user))
			require.True(t, names[key.user])
			again.WriteString(FormatLine(key.user, key.mechanism, c) + "\n")
		}
		back, _, err := parseFile(again.Bytes())
		require.NoError(t, err)
		require.Equal(t, found, back)
	})
}

// Some editors begin a file with a byte order mark.
func TestByteOrderMark(t *testing.T) {
	t.Parallel()
	c := security.NewScramCredential(security.ScramSHA256, []byte("salted"), []byte("salt"), 4096)
	_, names, err := parseFile([]byte("\ufeff" + FormatLine("alice", security.ScramSHA256, c)))
	require.NoError(t, err)
	require.True(t, names["alice"])
}
