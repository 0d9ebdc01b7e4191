//go:build unix

package resources

import (
	"math"

	"golang.org/x/sys/unix"
)

// OpenFiles returns how many file descriptors this process may have, or 0 if that is
// unknown. Go raises the soft limit as far as it can when a program starts.
func OpenFiles() int {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return 0
	}
	return int(min(limit.Cur, math.MaxInt32)) // #nosec G115 -- bounded
}
