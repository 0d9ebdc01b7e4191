package payload_test

import (
	"encoding/json"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/admin/internal/payload"
)

func TestLegible(t *testing.T) {
	t.Parallel()
	require.Equal(t, `{"ü":"😀</"}`, string(payload.Legible([]byte(`{"\u00fc":"\ud83d\ude00\u003c\/"}`), false)))
	require.Equal(t, `["ü\u00`, string(payload.Legible([]byte(`["\u00fc\u00`), true)))
	for _, kept := range []string{`["\\u00fc \u0022\u005c\n\u0009\u202e\u00a0\ud83d"]`, `C:\u00fc`} {
		require.Equal(t, kept, string(payload.Legible([]byte(kept), false)))
	}
}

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
			require.JSONEq(t, `"`+text+`"`, string(payload.Legible([]byte(`"`+text+`"`), false)))
		}
	})
}
