package tuning

import (
	"math"
	"runtime/debug"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/stretchr/testify/require"
)

// withMemoryLimit runs the test with a value of GOMEMLIMIT and a soft memory limit.
func withMemoryLimit(t *testing.T, env string, limit int64) {
	t.Setenv("GOMEMLIMIT", env)
	before := debug.SetMemoryLimit(limit)
	t.Cleanup(func() { debug.SetMemoryLimit(before) })
}

func TestMemoryLimitFollowsTheCgroup(t *testing.T) {
	withMemoryLimit(t, "", math.MaxInt64)
	synctest.Test(t, func(t *testing.T) {
		var cgroup atomic.Uint64
		cgroup.Store(1000 * mib)
		undo := followCgroupLimit(func() (uint64, error) { return cgroup.Load(), nil })
		require.EqualValues(t, 900*mib, debug.SetMemoryLimit(-1))
		cgroup.Store(2000 * mib)
		time.Sleep(limitPollInterval)
		synctest.Wait()
		require.EqualValues(t, 1800*mib, debug.SetMemoryLimit(-1))
		undo()
		require.EqualValues(t, int64(math.MaxInt64), debug.SetMemoryLimit(-1))
	})
}

func TestMemoryLimitIsLeftAlone(t *testing.T) {
	limited := memlimit.Limit(1000 * mib)
	for name, c := range map[string]struct {
		env    string
		limit  int64
		cgroup memlimit.Provider
	}{
		"GOMEMLIMIT":         {"3GiB", 3 << 30, limited},
		"GOMEMLIMIT=off":     {"off", math.MaxInt64, limited},
		"set by the program": {"", 3 << 30, limited},
		"no cgroup":          {"", math.MaxInt64, func() (uint64, error) { return 0, memlimit.ErrNoCgroup }},
	} {
		t.Run(name, func(t *testing.T) {
			withMemoryLimit(t, c.env, c.limit)
			undo := followCgroupLimit(c.cgroup)
			require.Equal(t, c.limit, debug.SetMemoryLimit(-1))
			undo()
			require.Equal(t, c.limit, debug.SetMemoryLimit(-1))
		})
	}
}
