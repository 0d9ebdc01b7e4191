//go:build linux || darwin

package jsondoc

import (
	"time"

	"golang.org/x/sys/unix"
)

// threadTime returns the CPU time that the calling thread has used.
func threadTime() time.Duration {
	var used unix.Timespec
	if unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &used) != nil { // a sandbox may forbid it
		return time.Duration(time.Now().UnixNano())
	}
	return time.Duration(used.Nano())
}
