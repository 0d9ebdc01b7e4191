package failover

import (
	"bytes"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

// proxy forwards each connection to the first of its targets that accepts it, as a load
// balancer does. It can also stand for a network that cuts connections or delays data.
type proxy struct {
	listener net.Listener
	running  sync.WaitGroup

	mu      sync.Mutex
	targets []string
	conns   map[net.Conn]struct{}
	delay   *delay
	cutter  *cutter
	closed  bool
}

// moment is where in an exchange a connection is cut.
type moment int

const (
	beforeRequest moment = iota
	afterRequest
	beforeResponse
)

// cutter cuts each connection whose request, or with beforeResponse whose response, contains a text.
type cutter struct {
	at   moment
	text []byte
	hit  func()
}

// delay keeps data from the target, even if its sender has closed the connection.
type delay struct {
	text    []byte // what is delayed contains it
	single  bool   // only the first connection with such data is delayed
	taken   atomic.Bool
	caught  chan struct{} // closed once data is waiting
	catch   func()
	release chan struct{}
}

func newProxy(t *testing.T, targets ...string) *proxy {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	p := &proxy{listener: listener, targets: targets, conns: map[net.Conn]struct{}{}}
	p.running.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			p.running.Go(func() { p.forward(conn) })
		}
	})
	t.Cleanup(func() {
		_ = listener.Close()
		p.mu.Lock()
		p.closed = true
		p.mu.Unlock()
		p.deliver()
		p.cut()
		p.running.Wait()
	})
	return p
}

func (p *proxy) addr() string { return p.listener.Addr().String() }

func (p *proxy) setTargets(targets []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.targets = targets
}

func (p *proxy) forward(client net.Conn) {
	defer client.Close()
	server := p.dial()
	if server == nil {
		return
	}
	defer server.Close()
	if !p.track(client) {
		return
	}
	defer p.forget(client)
	p.running.Go(func() {
		pump(client, server, func(data []byte) bool { return !p.cuts(beforeResponse, data) })
		_ = client.Close()
	})
	pump(server, client, func(data []byte) bool {
		p.wait(data)
		if p.cuts(afterRequest, data) {
			_ = client.Close() // before the server can respond
		}
		return !p.cuts(beforeRequest, data)
	})
}

// pump copies data until an error, or until pass refuses some.
func pump(to io.Writer, from io.Reader, pass func([]byte) bool) {
	buf := make([]byte, 64<<10)
	for {
		n, err := from.Read(buf)
		if err != nil || !pass(buf[:n]) {
			return
		}
		if _, err := to.Write(buf[:n]); err != nil {
			return
		}
	}
}

func (p *proxy) dial() net.Conn {
	p.mu.Lock()
	targets := p.targets
	p.mu.Unlock()
	for _, target := range targets {
		if conn, err := net.Dial("tcp", target); err == nil {
			return conn
		}
	}
	return nil
}

func (p *proxy) track(conn net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.conns[conn] = struct{}{}
	return !p.closed
}

func (p *proxy) forget(conn net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.conns, conn)
}

// cut closes all connections. New ones are accepted.
func (p *proxy) cut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for conn := range p.conns {
		_ = conn.Close()
	}
}

// cutAt cuts the connections that carry a text, until stop. The channel is closed at the first cut.
func (p *proxy) cutAt(at moment, text string) (hit <-chan struct{}, stop func()) {
	set := func(c *cutter) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.cutter = c
	}
	first := make(chan struct{})
	set(&cutter{at, []byte(text), sync.OnceFunc(func() { close(first) })})
	return first, func() { set(nil) }
}

func (p *proxy) cuts(at moment, data []byte) bool {
	p.mu.Lock()
	c := p.cutter
	p.mu.Unlock()
	if c == nil || c.at != at || !bytes.Contains(data, c.text) {
		return false
	}
	c.hit()
	return true
}

// hold delays the data that contains a text, and what follows it on its connection, until
// deliver. The empty text delays everything. The channel is closed once data is waiting.
func (p *proxy) hold(text string) <-chan struct{} { return p.start(&delay{text: []byte(text)}) }

// holdOne is hold for the next connection that carries data, and no other.
func (p *proxy) holdOne() <-chan struct{} { return p.start(&delay{single: true}) }

func (p *proxy) start(d *delay) <-chan struct{} {
	d.caught, d.release = make(chan struct{}), make(chan struct{})
	d.catch = sync.OnceFunc(func() { close(d.caught) })
	p.mu.Lock()
	defer p.mu.Unlock()
	p.delay = d
	return d.caught
}

func (p *proxy) deliver() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.delay != nil {
		close(p.delay.release)
		p.delay = nil
	}
}

func (p *proxy) wait(data []byte) {
	p.mu.Lock()
	d := p.delay
	p.mu.Unlock()
	if d != nil && bytes.Contains(data, d.text) && !(d.single && d.taken.Swap(true)) {
		d.catch()
		<-d.release
	}
}
