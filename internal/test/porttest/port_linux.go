package porttest

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"syscall"
)

// soReusePort is SO_REUSEPORT, which package syscall lacks on some architectures.
const soReusePort = 0xf

// Port is a TCP port that stays reserved for a test while no server listens on it, for example during a restart.
type Port struct {
	// Address is host:port.
	Address string
	socket  int
}

// Reserve binds a socket to a free port, but never listens on it. The kernel then does not choose that port for
// another socket that binds to port 0. The test's own server can still bind to it by its number, if it sets
// SO_REUSEPORT, as Iggy does, or SO_REUSEADDR, as Go and Java do.
func Reserve() (*Port, error) {
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	p := &Port{socket: socket}
	if p.Address, err = bind(socket); err != nil {
		p.Release()
		return nil, err
	}
	return p, nil
}

func bind(socket int) (string, error) {
	for _, option := range []int{soReusePort, syscall.SO_REUSEADDR} {
		if err := syscall.SetsockoptInt(socket, syscall.SOL_SOCKET, option, 1); err != nil {
			return "", err
		}
	}
	if err := syscall.Bind(socket, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		return "", err
	}
	at, err := syscall.Getsockname(socket)
	if err != nil {
		return "", err
	}
	inet, ok := at.(*syscall.SockaddrInet4)
	if !ok {
		return "", fmt.Errorf("porttest: unexpected address %T", at)
	}
	return net.JoinHostPort("127.0.0.1", strconv.Itoa(inet.Port)), nil
}

// Listen listens on the port, until the listener is closed.
func (p *Port) Listen() (net.Listener, error) {
	share := net.ListenConfig{Control: func(_, _ string, conn syscall.RawConn) error {
		return control(conn, func(socket int) error {
			return syscall.SetsockoptInt(socket, syscall.SOL_SOCKET, soReusePort, 1)
		})
	}}
	l, err := share.Listen(context.Background(), "tcp", p.Address)
	if err != nil {
		return nil, err
	}
	return &listener{l.(*net.TCPListener)}, nil
}

// listener shuts its socket down before it closes it. Closing alone is not enough: a child process has a copy of
// the socket between fork and exec. That copy would keep listening, and get connections that are meant for the
// port's next listener.
type listener struct{ *net.TCPListener }

func (l *listener) Close() error {
	if conn, err := l.SyscallConn(); err == nil {
		_ = control(conn, func(socket int) error { return syscall.Shutdown(socket, syscall.SHUT_RD) })
	}
	return l.TCPListener.Close()
}

// control runs do with the socket of conn.
func control(conn syscall.RawConn, do func(socket int) error) error {
	var failed error
	if err := conn.Control(func(socket uintptr) { failed = do(int(socket)) }); err != nil {
		return err
	}
	return failed
}

// Release ends the reservation.
func (p *Port) Release() { _ = syscall.Close(p.socket) }
