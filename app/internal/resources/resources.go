// Package resources reports the limits that the operating system puts on this process.
package resources

import (
	"math"

	"github.com/iggykafka/gateway/internal/util/cgroup"
)

// Limits are the limits of a process. Zero means unlimited or unknown.
type Limits struct {
	OpenFiles int
	Memory    int64 // bytes
}

// Detect returns the limits of this process.
func Detect() Limits { return Limits{OpenFiles: OpenFiles(), Memory: Memory()} }

// Memory returns the memory limit of this process's cgroup in bytes, or 0 if there is none.
func Memory() int64 {
	limit, err := cgroup.MemoryLimit()
	if err != nil {
		return 0
	}
	return int64(min(limit, math.MaxInt64)) // #nosec G115 -- bounded
}
