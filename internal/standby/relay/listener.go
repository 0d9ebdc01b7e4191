package relay

import (
	"context"
	"net"
)

// listener merges the connections of a socket with relayed ones.
type listener struct {
	net.Listener
	arrivals chan arrival
	open     context.Context // ends with Close
	cancel   context.CancelFunc
}

// arrival is a result of Accept.
type arrival struct {
	conn net.Conn
	err  error
}

func newListener(socket net.Listener) *listener {
	l := &listener{Listener: socket, arrivals: make(chan arrival)}
	l.open, l.cancel = context.WithCancel(context.Background())
	go func() {
		for l.open.Err() == nil {
			conn, err := socket.Accept()
			if !l.offer(conn, err) && err == nil {
				_ = conn.Close()
			}
		}
	}()
	return l
}

// offer waits for a call of Accept, and returns false if the listener is closed first.
func (l *listener) offer(conn net.Conn, err error) bool {
	select {
	case l.arrivals <- arrival{conn, err}:
		return true
	case <-l.open.Done():
		return false
	}
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case a := <-l.arrivals:
		return a.conn, a.err
	case <-l.open.Done():
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.cancel()
	return l.Listener.Close()
}

// relayed is a connection from a standby, which has the address of that standby's client.
type relayed struct {
	*net.TCPConn
	client *net.TCPAddr
}

func (c relayed) RemoteAddr() net.Addr { return c.client }
