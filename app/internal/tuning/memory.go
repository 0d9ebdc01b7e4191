package tuning

import (
	"math"
	"runtime/debug"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/iggykafka/gateway/internal/util/tasks"
)

// limitPollInterval is the interval at which the cgroup's memory limit is read.
const limitPollInterval = 30 * time.Second

// followCgroupLimit keeps Go's soft memory limit at 90% of the cgroup's limit, so that the
// garbage collector runs before the kernel kills the process. A limit that GOMEMLIMIT or the
// program has set is left alone. On a small machine, the provider may return a part of its memory instead.
func followCgroupLimit(cgroup memlimit.Provider) (undo func()) {
	if debug.SetMemoryLimit(-1) != math.MaxInt64 { // -1 only reads the limit; MaxInt64 means none
		return func() {}
	}
	// memlimit.Set applies the 90% by default, and honors GOMEMLIMIT=off. If it fails, for example
	// on a system without cgroups, nothing changes.
	set := func() { _, _ = memlimit.Set(memlimit.WithProvider(cgroup)) }
	set()
	stop := tasks.Repeat(limitPollInterval, set)
	return func() {
		stop()
		debug.SetMemoryLimit(math.MaxInt64)
	}
}
