package payload_test

import (
	"encoding/json"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/admin/internal/payload"
)

func FuzzUnescapeJSON(f *testing.F) {
	for _, seed := range []string{``, `\`, `a\u00f6\n\\n\/\"`, `\ud83d\ude00\ud83d\u0041`, `\u12`, `\x`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		plain := string(payload.UnescapeJSON([]byte(text)))
		require.True(t, plain == text || len(plain) < len(text))
		var want string
		if utf8.ValidString(text) && json.Unmarshal([]byte(`"`+text+`"`), &want) == nil {
			require.Equal(t, want, plain)
		}
	})
}
