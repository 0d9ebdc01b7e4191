package format_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/internal/storage/format"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestCheck(t *testing.T) {
	for _, c := range []struct {
		format format.Format
		value  string
		newer  bool
	}{
		{format.Offset, "", false},
		{format.Offset, "\x00", false},
		{format.Offset, "\x01rest", false},
		{format.Offset, "\x02", true},
		{format.Offset, "\xffrest", true},
		{format.ACL, "", false},
		{format.ACL, `{"name":"v2:"}`, false},
		{format.ACL, "v1:{}", false},
		{format.ACL, "v:{}", false},
		{format.ACL, "v2{}", false},
		{format.ACL, "v2:", true},
		{format.ACL, "v10:{}", true},
	} {
		if err := c.format.Check([]byte(c.value)); c.newer {
			require.ErrorIs(t, err, format.ErrNewer, "%q", c.value)
		} else {
			require.NoError(t, err, "%q", c.value)
		}
	}
}

func TestCheckEntry(t *testing.T) {
	newer := []byte("v2:secret")
	require.EqualError(t, format.CheckEntry(format.KindSCRAM, "SCRAM-SHA-256/alice", newer),
		`SCRAM credential "SCRAM-SHA-256/alice": written by a newer version of the gateway `+
			`(SCRAM credential format 2; this version reads up to 1): upgrade the gateway`)
	require.NoError(t, format.CheckEntry(format.KindSCRAM, format.SCRAMSecret, newer), "random bytes may look like a marker")
	require.NoError(t, format.CheckEntry("plugin", "name", newer))
}

// Only a value with the prefix is newer, and the prefix makes any value newer.
func FuzzTextMarker(f *testing.F) {
	f.Add([]byte(`{"producer_byte_rate":1}`))
	f.Add([]byte("v99999999999999999999:"))
	f.Fuzz(func(t *testing.T, value []byte) {
		if !bytes.HasPrefix(value, []byte("v")) {
			require.NoError(t, format.Quota.Check(value))
		}
		require.ErrorIs(t, format.Quota.Check(append([]byte("v2:"), value...)), format.ErrNewer)
	})
}
