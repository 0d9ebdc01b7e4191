package parse_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/util/parse"
)

func TestCheckJSONEncoding(t *testing.T) {
	for _, text := range []string{`"café \ufffd` + "\ufffd" + `"`, `"\ud83d\uDE00"`, `"\\ud800"`, `"\u0000"`, `\u12`} {
		require.NoError(t, parse.CheckJSONEncoding([]byte(text)), text)
	}
	for text, want := range map[string]string{
		"\"caf\xe9\"":    "is not valid UTF-8 (byte 0xe9); if the encoding is Latin-1",
		"{\x00}\x00":     "UTF-16",
		`"\ud83d"`:       `\ud83d, an unpaired surrogate`,
		`"\\\ude00"`:     `\ude00, an unpaired surrogate`,
		`"\ud83d\ud83d"`: "unpaired surrogate",
	} {
		require.ErrorContains(t, parse.CheckJSONEncoding([]byte(text)), want)
	}
}

// A string that passes has U+FFFD only if its text does.
func FuzzCheckJSONEncoding(f *testing.F) {
	f.Add(`"\ud83d\ude00 \\ud800 é"`)
	f.Fuzz(func(t *testing.T, text string) {
		var decoded string
		if parse.CheckJSONEncoding([]byte(text)) == nil && json.Unmarshal([]byte(text), &decoded) == nil && strings.Contains(decoded, "\ufffd") {
			require.Regexp(t, `(?i)\x{fffd}|\\ufffd`, text)
		}
	})
}
