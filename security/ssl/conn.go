package ssl

import (
	"crypto/tls"
	"net"
	"time"
)

// conn is a TLS connection and its underlying connection.
type conn struct {
	*tls.Conn
	tcp net.Conn
}

// closeNotifyTimeout is how long Close waits to send the close_notify alert.
const closeNotifyTimeout = 10 * time.Millisecond

// Close sends close_notify if it can do so within closeNotifyTimeout, and closes
// the connection. A write in flight fails.
func (c *conn) Close() error {
	timeout := time.AfterFunc(closeNotifyTimeout, func() { c.tcp.Close() })
	err := c.Conn.Close()
	if !timeout.Stop() {
		// The timeout closed the connection first, which is not an error.
		return nil
	}
	return err
}
