//go:build !unix

package relay

import "net"

// disconnected cannot tell on this platform.
func disconnected(*net.TCPConn) bool { return false }
