//go:build !linux

package server

import "net"

// hungUp cannot detect a closed peer on this platform.
func hungUp(net.Conn) bool { return false }
