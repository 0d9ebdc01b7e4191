//go:build unix

package securitytest

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// writable reports whether a write to a socket would succeed without blocking.
func writable(raw syscall.RawConn) (can bool) {
	_ = raw.Control(func(fd uintptr) {
		fds := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}
		n, err := unix.Poll(fds, 0)
		can = err != nil || n > 0
	})
	return can
}
