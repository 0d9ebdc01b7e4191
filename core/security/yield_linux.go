package security

import (
	"runtime"

	"golang.org/x/sys/unix"
)

// yield lets other goroutines run, and then other OS threads. runtime.Gosched alone is not enough:
// Go's scheduler does not know about a thread that the kernel has woken on this CPU, so that thread
// could wait until the end of the current time slice.
func yield() {
	runtime.Gosched()
	_, _, _ = unix.Syscall(unix.SYS_SCHED_YIELD, 0, 0, 0) // it cannot fail
}
