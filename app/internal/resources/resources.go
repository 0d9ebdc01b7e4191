// Package resources reports the limits that the operating system puts on this process.
package resources

import (
	"math"

	"github.com/KimMachineGun/automemlimit/memlimit"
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
	limit, err := memlimit.FromCgroup()
	if err != nil {
		return 0
	}
	return int64(min(limit, math.MaxInt64)) // #nosec G115 -- bounded
}
