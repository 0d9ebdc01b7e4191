package resources

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestOnlyASmallMachineIsALimit(t *testing.T) {
	for name, c := range map[string]struct{ cgroup, machine, want int64 }{ // MiB
		"nothing is known":              {0, 0, 0},
		"an unknown machine":            {512, 0, 512},
		"a small machine":               {0, 512, 384},
		"just too small":                {0, 2300, 1725},
		"just large enough":             {0, 2304, 0},
		"a cgroup within the machine":   {900, 1024, 900},
		"a cgroup shown as the machine": {1024, 1024, 1024},
		"a cgroup beyond the machine":   {2304, 1024, 768},
	} {
		limit, ofMachine := memoryLimit(c.cgroup<<20, c.machine<<20)
		require.Equal(t, c.want<<20, limit, name)
		require.Equal(t, c.want != c.cgroup, ofMachine, name)
	}
}
