//go:build unix

package relay

import (
	"net"
	"syscall"
)

// disconnected reports whether the kernel has ended a connection, as after a reset or a failed keepalive.
// Unlike a read, it can tell while received data is waiting.
func disconnected(conn *net.TCPConn) bool {
	raw, err := conn.SyscallConn()
	if err != nil {
		return true
	}
	var peerErr error
	err = raw.Control(func(fd uintptr) {
		_, peerErr = syscall.Getpeername(int(fd)) // #nosec G115 -- a file descriptor
	})
	return err != nil || peerErr != nil
}
