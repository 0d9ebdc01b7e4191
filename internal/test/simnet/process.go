package simnet

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"strconv"
	"syscall"
	"time"
)

// Process is a program's access to the network. It implements network.Network.
type Process struct {
	network *Network
	ip      netip.Addr
	paused  outage // counts the calls of Pause that have not been resumed
	killed  bool
}

// Process starts a process at an address, which it can share with others.
func (n *Network) Process(ip netip.Addr) *Process { return &Process{network: n, ip: ip} }

// Pause stops the process from sending, receiving and accepting, until resume is called. Others
// can still connect to it. Its goroutines and timers go on, because nothing can suspend those.
func (p *Process) Pause() (resume func()) {
	// fault calls the first function now, and the second when its result is first called.
	return p.network.fault(p.paused.begin, func() { p.paused.count-- })
}

// Kill closes all sockets of the process, and it can open no more. What it wrote during a
// pause is never sent.
func (p *Process) Kill() {
	n := p.network
	n.change(func() {
		for _, l := range n.listeners {
			if l.process == p {
				l.close()
			}
		}
		for c := range n.conns {
			if c.process == p {
				c.close()
			}
		}
		p.killed = true
	})
}

// Dial connects after a round trip. It hangs while the process is paused, while either direction is cut, and while
// Network.Wall forbids new connections.
func (p *Process) Dial(ctx context.Context, address string) (net.Conn, error) {
	remote, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, opError("dial", err)
	}
	n := p.network
	n.mu.Lock()
	defer n.mu.Unlock()
	out, back := n.link(p.ip, remote.Addr()), n.link(remote.Addr(), p.ip)
	for due := time.Now().Add(n.transit(out) + n.transit(back)); ; {
		if err := ctx.Err(); err != nil {
			return nil, opError("dial", err)
		}
		blocked := out.walled.count > 0 || out.cut.count > 0 || back.cut.count > 0 || p.paused.count > 0
		if time.Now().Before(due) {
			n.wait(ctx.Done(), due)
		} else if blocked && !p.killed {
			n.wait(ctx.Done(), time.Time{})
		} else {
			break
		}
	}
	l := n.listeners[remote]
	if l == nil || p.killed || out.refused[remote.Port()] {
		return nil, opError("dial", syscall.ECONNREFUSED)
	}
	n.dials++
	local := netip.AddrPortFrom(p.ip, n.dials|1<<15) // the next ephemeral port, from 32768 up
	sent, received := newStream(p, out), newStream(l.process, back)
	client := &conn{process: p, local: local, remote: remote, in: received, out: sent, dialed: true}
	server := &conn{process: l.process, local: remote, remote: local, in: sent, out: received}
	n.conns[client], n.conns[server] = struct{}{}, struct{}{}
	l.backlog = append(l.backlog, server)
	signal(l.wake)
	return client, nil
}

// DialContext is Dial with the signature of net.Dialer's.
func (p *Process) DialContext(ctx context.Context, _, address string) (net.Conn, error) {
	return p.Dial(ctx, address)
}

// Listen listens on the process's address, whatever the host. Port 0 picks a new port.
func (p *Process) Listen(address string) (net.Listener, error) {
	_, service, err := net.SplitHostPort(address)
	if err != nil {
		return nil, opError("listen", err)
	}
	port, err := strconv.ParseUint(service, 10, 16)
	if err != nil {
		return nil, opError("listen", err)
	}
	n := p.network
	n.mu.Lock()
	defer n.mu.Unlock()
	if port == 0 {
		n.port++
		port = uint64(n.port)
	}
	l := &listener{process: p, address: netip.AddrPortFrom(p.ip, uint16(port)), wake: make(chan struct{}, 1)} // #nosec G115 -- parsed as 16 bits
	switch {
	case p.killed:
		return nil, opError("listen", net.ErrClosed)
	case n.listeners[l.address] != nil:
		return nil, opError("listen", syscall.EADDRINUSE)
	}
	n.listeners[l.address] = l
	return l, nil
}

type listener struct {
	process *Process
	address netip.AddrPort
	wake    chan struct{}
	backlog []*conn
	closed  bool
}

func (l *listener) Accept() (net.Conn, error) {
	n := l.process.network
	n.mu.Lock()
	defer n.mu.Unlock()
	for !l.closed {
		if len(l.backlog) > 0 && l.process.paused.count == 0 {
			c := l.backlog[0]
			l.backlog = l.backlog[1:]
			return c, nil
		}
		n.wait(l.wake, time.Time{})
	}
	return nil, opError("accept", net.ErrClosed)
}

func (l *listener) Close() error {
	l.process.network.change(l.close)
	return nil
}

func (l *listener) close() {
	if l.closed {
		return
	}
	l.closed = true
	delete(l.process.network.listeners, l.address)
	for _, c := range l.backlog {
		c.close()
	}
}

func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.address) }

// opError wraps an error as package net does. Clients tell by the types whether to retry.
func opError(op string, err error) error {
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		err = os.NewSyscallError(op, errno)
	}
	return &net.OpError{Op: op, Net: "tcp", Err: err}
}
