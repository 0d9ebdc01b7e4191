package security

import (
	"runtime"

	"golang.org/x/sys/unix"
)

// yield lets other goroutines run, and then other threads: one that the kernel has woken on this
// processor waits for the end of the time slice, which Go's scheduler knows nothing of.
func yield() {
	runtime.Gosched()
	_, _, _ = unix.Syscall(unix.SYS_SCHED_YIELD, 0, 0, 0) // it cannot fail
}
