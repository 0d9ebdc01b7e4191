//go:build !unix

package securitytest

import "syscall"

// writable cannot be determined on this platform, so every connection counts as
// full.
func writable(syscall.RawConn) bool { return false }
