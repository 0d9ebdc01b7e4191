package cgroup

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestLowestLimitCounts(t *testing.T) {
	none := func() (uint64, error) { return 0, memlimit.ErrNoLimit }
	for name, c := range map[string]struct {
		memoryMax          memlimit.Provider
		group, own, parent string
		want               uint64
	}{
		"no limit":          {none, "/slice/unit", "max", "max", 0},
		"only memory.high":  {none, "/slice/unit", "500", "max", 500},
		"below memory.max":  {memlimit.Limit(900), "/slice/unit", "500", "700", 500},
		"above memory.max":  {memlimit.Limit(400), "/slice/unit", "500", "max", 400},
		"of the parent":     {none, "/slice/unit", "500", "300", 300},
		"in a container":    {none, "/slice", "100", "300", 300},
		"outside the mount": {none, "/other", "500", "300", 0},
	} {
		dir := t.TempDir()
		for path, text := range map[string]string{
			"7/cgroup":                "1:cpu:/slice/unit\n0::" + c.group,
			"7/mountinfo":             "35 24 0:30 /slice " + dir + "/groups rw shared:9 - cgroup2 cgroup2 rw",
			"groups/memory.high":      c.parent,
			"groups/unit/memory.high": c.own,
		} {
			path = filepath.Join(dir, path)
			require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
			require.NoError(t, os.WriteFile(path, []byte(text+"\n"), 0o600))
		}
		require.NoError(t, os.Symlink("7", filepath.Join(dir, "self")))
		limit, err := lowerLimit(c.memoryMax, dir)
		require.Equal(t, c.want, limit, name)
		require.Equal(t, c.want == 0, err != nil, name)
	}
}
