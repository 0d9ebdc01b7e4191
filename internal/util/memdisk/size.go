package memdisk

import (
	"math"
	"runtime/debug"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/iggykafka/gateway/internal/util/cgroup"
)

// minSize is the smallest result of DefaultSize. A store cannot use much less, because it keeps a reserve.
const minSize = 64 << 20

// DefaultSize returns half of the memory that the process may use now, and leaves the rest for its other work.
// That memory is the least of the machine's, the cgroup's limit, Go's soft limit and the limit on the data segment.
func DefaultSize() int64 {
	return halfOf(memlimit.FromSystem, cgroup.MemoryLimit, softLimit, dataLimit)
}

// halfOf returns half of the lowest limit that is known.
func halfOf(limits ...memlimit.Provider) int64 {
	var lowest uint64 = math.MaxInt64
	for _, read := range limits {
		if limit, err := read(); err == nil {
			lowest = min(lowest, limit)
		}
	}
	return max(int64(lowest/2), minSize) // #nosec G115 -- bounded
}

// softLimit returns what GOMEMLIMIT or the program has set.
func softLimit() (uint64, error) {
	return uint64(debug.SetMemoryLimit(-1)), nil // #nosec G115 -- not negative; -1 only reads the limit
}
