package sizelimit

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParse(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]int64{"": 0, " ": 0, "0": 0, "1MiB": 1 << 20, "2GB": 2e9, "1%": 10, " 12.5 % ": 125, "99%": 990} {
		limit, err := Parse(text)
		require.NoError(t, err, text)
		require.Equal(t, want, limit.On(1000), text)
		require.Equal(t, want != 0, limit.IsSet(), text)
	}
	for text, want := range map[string]string{
		"80": "below 1MiB", "-1": "below 1MiB", "1048575": "below 1MiB", "0.8": "such as 80%", "100G": "ambiguous", "off": "such as 80%",
		"0%": "1% to 99%", "0.8%": "1% to 99%", "100%": "1% to 99%", "%": "1% to 99%", "NaN%": "1% to 99%", "1GiB%": "1% to 99%",
	} {
		_, err := Parse(text)
		require.ErrorContains(t, err, want, text)
	}
}

func FuzzParse(f *testing.F) {
	f.Add("80%")
	f.Add("1.5GiB")
	f.Fuzz(func(t *testing.T, text string) {
		if limit, err := Parse(text); err == nil && limit.IsSet() {
			require.GreaterOrEqual(t, limit.On(1<<30), int64(minLimit))
		}
	})
}
