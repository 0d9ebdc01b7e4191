package certname

import (
	"encoding/hex"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestNamesAreThoseOfJava(t *testing.T) {
	t.Parallel()
	table, err := os.ReadFile("testdata/names.txt")
	require.NoError(t, err)
	require.NotEmpty(t, table)
	controls := strings.NewReplacer("<cr>", "\r", "<nl>", "\n", "<tab>", "\t")
	for line := range strings.Lines(string(table)) {
		if line == "\n" || strings.HasPrefix(line, "# ") {
			continue
		}
		encoded, want, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
		subject, err := hex.DecodeString(encoded)
		require.NoError(t, err)
		name, err := Of(subject)
		require.NoError(t, err)
		require.Equal(t, controls.Replace(want), name)
	}
	for _, bad := range []string{"", "30", "3003020101", "30020500ff", "300d310b300906035504030c0261"} {
		subject, err := hex.DecodeString(bad)
		require.NoError(t, err)
		_, err = Of(subject)
		require.Error(t, err, bad)
	}
}
