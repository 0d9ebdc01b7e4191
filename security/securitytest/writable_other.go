//go:build !unix

package securitytest

import "syscall"

// writable always reports that a write to the socket would block, because this
// platform cannot tell whether the send buffer is full.
func writable(syscall.RawConn) bool { return false }
