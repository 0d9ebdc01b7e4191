//go:build unix

package securitytest

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// writable reports whether a write to a socket would succeed without blocking.
func writable(raw syscall.RawConn) (ready bool) {
	_ = raw.Control(func(fd uintptr) {
		fds := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}
		n, err := unix.Poll(fds, 0) // a timeout of 0: do not wait
		ready = err != nil || n > 0
	})
	return ready
}
