package sim

import (
	"context"
	"net"
	"net/netip"
)

// Dial reaches a real Iggy server through the operating system.
func (p *process) Dial(ctx context.Context, address string) (net.Conn, error) {
	if to, _ := netip.ParseAddrPort(address); p.gateway.deployment.spec.Server == nil || !to.Addr().IsLoopback() {
		return p.Process.Dial(ctx, address)
	}
	if p.dead.Err() != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: net.ErrClosed}
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err == nil {
		context.AfterFunc(p.dead, func() { _ = conn.Close() })
	}
	return conn, err
}

// cutOff ends p.dead, and closes all sockets of the process.
func (p *process) cutOff() {
	p.die()
	p.Process.Kill()
}
