package app

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The tests of the manual's pages run these commands against a gateway.
func TestBackupAndRestoreSayWhatToDoInstead(t *testing.T) {
	t.Parallel()
	s := site{t: t, dir: t.TempDir()}
	for want, args := range map[string][]string{
		"copy Iggy's whole data directory": {"backup", "-", "--storage.backend=iggy"},
		"storage.backend=embedded":         {"backup", "-", "--storage.backend=memory"},
		"pass the gateway's --config":      {"backup", "-", "--storage.dir", s.dir + "/missing"},
		"while the gateway is stopped":     {"backup", "-", "--storage.dir", s.dir},
		"name the archive's FILE":          {"backup"},
		"only on the embedded store":       {"restore", "-", "--storage.backend=iggy"},
		"--strict needs --dry-run":         {"restore", "-", "--strict"},
		"copy it back":                     {"restore", s.dir},
		"this is not an archive":           {"restore", "-", "--dry-run"},
	} {
		got := s.run("a text", append([]string{"storage"}, args...)...)
		require.NotEqual(t, exitOK, got.code)
		require.Empty(t, got.out)
		require.Contains(t, got.err, want)
	}
}

func TestBackupsGetTheDescriptorsThatNothingElseNeeds(t *testing.T) {
	t.Parallel()
	d := descriptors{connections: 100, segments: 20, reserved: 3}
	require.Equal(t, 877, d.forBackups(1000))
	require.Equal(t, 16, d.forBackups(100))
	require.Greater(t, DefaultConfig().wantedDescriptors().forBackups(20_000), 5000)
}

func TestRestoreDescribesTheBackupsAge(t *testing.T) {
	t.Parallel()
	now := time.Now()
	require.Contains(t, describeAge(now.Add(-90*time.Minute), now), "The backup is 1h30m0s old.")
	require.Contains(t, describeAge(now.Add(time.Minute), now), "warning: the clock is 1m0s behind")
}
