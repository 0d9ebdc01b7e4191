package securitytest

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/core/server"
)

// Transported describes a transport under test to [Transports]. A transport secures a listener's
// connections, as TLS does.
type Transported struct {
	Transport server.Transport
	// Clients lists the clients that the transport must accept. There must be at least one.
	Clients []TransportClient
	// Strangers lists clients without valid credentials, which the transport must reject.
	Strangers []TransportClient
	// Listens means that the transport waits for a handshake from the client, as TLS does. If it is
	// false, the tests of invalid and stalled handshakes are skipped.
	Listens bool
}

// TransportClient is a client that connects to the transport under test.
type TransportClient struct {
	Name string
	// Connect performs the client's side of the handshake on nc.
	Connect func(ctx context.Context, nc net.Conn) (net.Conn, error)
	// Principal is the principal that the transport must report for this client.
	Principal security.Principal
}

// waitTimeout bounds every wait for something that must happen.
const waitTimeout = 30 * time.Second

// requireReturns runs a call that must not block on the peer. tcp is the underlying connection. If
// the call blocks, requireReturns closes that connection to release it, and fails the test.
func requireReturns(t *testing.T, tcp net.Conn, name string, call func()) {
	t.Helper()
	watchdog := time.AfterFunc(2*waitTimeout, func() { tcp.Close() })
	call()
	require.Truef(t, watchdog.Stop(), "%s blocked until the connection was closed", name)
}

// Transports is the conformance suite for server.Transport. open creates a
// transport for each test, and the suite closes it. The suite checks for
// goroutine leaks, so the calling test must not be parallel.
func Transports(t *testing.T, open func(t *testing.T) Transported) {
	forbidParallel(t)
	ignoreExisting := goleak.IgnoreCurrent()
	for _, test := range []struct {
		name string
		run  func(*testing.T, Transported)
	}{
		{"principals", testPrincipals},
		{"clients without valid credentials are rejected", testInvalidClients},
		{"an invalid handshake is rejected", testInvalidHandshake},
		{"a stalled handshake times out", testStalledHandshake},
		{"large and small writes, both ways at once", testFullDuplex},
		{"the server can write after the client's CloseWrite", testHalfClose},
		{"a read fails after a connection reset", testConnectionReset},
		{"reads work again after a timeout", testReadDeadline},
		{"Close unblocks a read", testCloseUnblocksRead},
		{"Close does not wait for a client that does not read", testCloseWithFullBuffer},
		{"connections outlive the transport", testConnectionsOutliveTransport},
	} {
		t.Run(test.name, func(t *testing.T) {
			subject := open(t)
			require.NotEmpty(t, subject.Clients)
			test.run(t, subject)
			require.NoError(t, subject.Transport.Close())
			require.NoError(t, subject.Transport.Close(), "a second Close does nothing")
			goleak.VerifyNone(t, ignoreExisting)
		})
	}
}

// forbidParallel makes a parallel test panic, because the goroutines of other tests
// would be reported as leaks.
func forbidParallel(t *testing.T) {
	t.Helper()
	t.Setenv("SECURITYTEST_ALONE", "true") // Setenv panics in a parallel test
}

// tcpPair returns the two ends of a TCP connection. Callers name the server's end tcp, and the
// client's end raw.
func tcpPair(t *testing.T) (server, client net.Conn) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	client, err = net.Dial("tcp", ln.Addr().String())
	require.NoError(t, err)
	server, err = ln.Accept()
	require.NoError(t, err)
	t.Cleanup(func() { client.Close(); server.Close() })
	return server, client
}

// secured is a connection after its handshake. server and client are its two ends, and tcp is the
// plain TCP connection underneath server.
type secured struct{ server, client, tcp net.Conn }

// secure runs the handshake between a client and the transport over a new TCP connection. It returns
// the connection, and the principal that the transport reports.
func secure(t *testing.T, subject Transported, c TransportClient) (secured, security.Principal) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	tcp, raw := tcpPair(t)
	connected := make(chan error, 1)
	s := secured{tcp: tcp}
	go func() {
		var err error
		s.client, err = c.Connect(ctx, raw)
		connected <- err
	}()
	var who security.Principal
	var err error
	s.server, who, err = subject.Transport.Secure(ctx, tcp)
	require.NoError(t, err)
	require.NoError(t, <-connected)
	t.Cleanup(func() { s.server.Close(); s.client.Close() })
	return s, who
}

// testPrincipals checks each valid client's principal, and that Close also closes the TCP connection.
func testPrincipals(t *testing.T, subject Transported) {
	for _, c := range subject.Clients {
		s, who := secure(t, subject, c)
		require.Equal(t, c.Principal, who, c.Name)
		require.NoError(t, s.server.Close())
		_, err := s.tcp.Write([]byte{0})
		require.ErrorIs(t, err, net.ErrClosed, "Close must also close the TCP connection")
		require.NoError(t, s.client.SetReadDeadline(time.Now().Add(waitTimeout)))
		_, err = io.ReadAll(s.client)
		require.NoError(t, err, "the client must see a clean EOF")
		s.client.Close()
	}
}

// requireRejected runs a client that must be rejected, and returns the transport's
// error.
func requireRejected(t *testing.T, subject Transported, timeout time.Duration, client func(ctx context.Context, raw net.Conn)) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	tcp, raw := tcpPair(t)
	var clients sync.WaitGroup
	clients.Go(func() { client(ctx, raw) })
	var (
		secured net.Conn
		who     security.Principal
		err     error
	)
	requireReturns(t, tcp, "Secure", func() { secured, who, err = subject.Transport.Secure(ctx, tcp) })
	require.Error(t, err)
	require.Nil(t, secured)
	require.Equal(t, security.Anonymous, who)
	tcp.Close()
	raw.Close()
	clients.Wait()
	return err
}

// testInvalidClients checks that clients without valid credentials are rejected before the timeout.
func testInvalidClients(t *testing.T, subject Transported) {
	for _, c := range subject.Strangers {
		err := requireRejected(t, subject, waitTimeout, func(ctx context.Context, raw net.Conn) {
			nc, err := c.Connect(ctx, raw)
			if err != nil {
				raw.Close()
				return
			}
			_, _ = io.ReadAll(nc) // a client may see the rejection only when it reads
		})
		require.NotErrorIs(t, err, context.DeadlineExceeded, c.Name)
	}
}

// testInvalidHandshake checks that bytes which are not a valid handshake are rejected.
func testInvalidHandshake(t *testing.T, subject Transported) {
	if !subject.Listens {
		return
	}
	for _, input := range []string{
		"GET / HTTP/1.1\r\n\r\n",
		"\x00\x00\x00\x10\x00\x12\x00\x03\x00\x00\x00\x01\x00\x01c\x00\x01a\x01b\x00", // plaintext ApiVersions
		"\x16\x03\x01\x00\x05\x01\x00\x00\x01\x00",                                    // an empty ClientHello
		"\x16\x03\x01\xff\xff",         // an oversized TLS record
		"\x15\x03\x01\x00\x02\x02\x28", // a fatal TLS alert
	} {
		requireRejected(t, subject, waitTimeout, func(_ context.Context, raw net.Conn) {
			_, _ = raw.Write([]byte(input))
			_ = raw.(*net.TCPConn).CloseWrite()
			_, _ = io.Copy(io.Discard, raw)
		})
	}
}

// testStalledHandshake checks that a stalled handshake ends when its context expires, and that a
// handshake which the client aborts fails.
func testStalledHandshake(t *testing.T, subject Transported) {
	if !subject.Listens {
		return
	}
	// The client sends nothing, or only the start of a ClientHello.
	for _, partialHello := range []string{"", "\x16\x03\x01\x02\x00\x01\x00"} {
		err := requireRejected(t, subject, 100*time.Millisecond, func(_ context.Context, raw net.Conn) {
			_, _ = raw.Write([]byte(partialHello))
			_, _ = io.Copy(io.Discard, raw)
		})
		require.ErrorIs(t, err, context.DeadlineExceeded)
	}
	requireRejected(t, subject, waitTimeout, func(_ context.Context, raw net.Conn) { raw.Close() })
}

// testFullDuplex sends data of many sizes in both directions at once.
func testFullDuplex(t *testing.T, subject Transported) {
	s, _ := secure(t, subject, subject.Clients[0])
	deadline := time.Now().Add(waitTimeout)
	require.NoError(t, s.tcp.SetDeadline(deadline))
	require.NoError(t, s.client.SetDeadline(deadline))
	sizes := []int{1, 5, 100, 16 << 10, 16<<10 + 1, 3, 1 << 20, 40_000, 1, 5 << 20, 17}
	var all []byte
	for i, size := range sizes {
		all = append(all, bytes.Repeat([]byte{byte(i + 1)}, size)...)
	}
	send := func(nc net.Conn) error {
		sent := 0
		for _, size := range sizes {
			n, err := nc.Write(all[sent : sent+size])
			if err != nil {
				return err
			}
			if n != size {
				return io.ErrShortWrite
			}
			sent += size
		}
		return nil
	}
	receive := func(nc net.Conn) error {
		got := make([]byte, len(all))
		if _, err := io.ReadFull(nc, got); err != nil {
			return err
		}
		if !bytes.Equal(all, got) {
			return errors.New("the received bytes differ from those sent")
		}
		return nil
	}
	results := make(chan error, 4)
	for _, work := range []func() error{
		func() error { return send(s.server) }, func() error { return receive(s.server) },
		func() error { return send(s.client) }, func() error { return receive(s.client) },
	} {
		go func() { results <- work() }()
	}
	for range cap(results) {
		require.NoError(t, <-results)
	}
}

// testHalfClose checks that the server can still respond after the client has closed its write side.
func testHalfClose(t *testing.T, subject Transported) {
	s, _ := secure(t, subject, subject.Clients[0])
	_, err := s.client.Write([]byte("question"))
	require.NoError(t, err)
	halfCloser, ok := s.client.(interface{ CloseWrite() error })
	require.True(t, ok, "the client's connection must support CloseWrite")
	require.NoError(t, halfCloser.CloseWrite())
	require.NoError(t, s.tcp.SetReadDeadline(time.Now().Add(waitTimeout)))
	got, err := io.ReadAll(s.server)
	require.NoError(t, err)
	require.Equal(t, "question", string(got))
	_, err = s.server.Write([]byte("answer"))
	require.NoError(t, err)
	require.NoError(t, s.client.SetReadDeadline(time.Now().Add(waitTimeout)))
	answer := make([]byte, len("answer"))
	_, err = io.ReadFull(s.client, answer)
	require.NoError(t, err)
	require.Equal(t, "answer", string(answer))
}

// testConnectionReset checks that a read fails when the client resets the connection.
func testConnectionReset(t *testing.T, subject Transported) {
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	tcp, raw := tcpPair(t)
	go func() {
		_, err := subject.Clients[0].Connect(ctx, raw)
		if err == nil {
			_ = raw.(*net.TCPConn).SetLinger(0) // makes Close send a TCP reset
			raw.Close()
		}
	}()
	nc, _, err := subject.Transport.Secure(ctx, tcp)
	if err != nil {
		return // the client disconnected during the handshake
	}
	defer nc.Close()
	require.NoError(t, tcp.SetReadDeadline(time.Now().Add(waitTimeout)))
	_, err = nc.Read(make([]byte, 1))
	require.Error(t, err)
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
}

// testReadDeadline checks that a connection stays usable after a read has timed out.
func testReadDeadline(t *testing.T, subject Transported) {
	s, _ := secure(t, subject, subject.Clients[0])
	buf := make([]byte, 1)
	for _, want := range []byte("abc") {
		require.NoError(t, s.tcp.SetReadDeadline(time.Now().Add(10*time.Millisecond)))
		n, err := s.server.Read(buf)
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)
		require.Zero(t, n)
		require.NoError(t, s.tcp.SetReadDeadline(time.Now().Add(waitTimeout)))
		_, err = s.client.Write([]byte{want})
		require.NoError(t, err)
		_, err = io.ReadFull(s.server, buf)
		require.NoError(t, err)
		require.Equal(t, want, buf[0])
	}
}

// testCloseUnblocksRead checks that Close unblocks a read.
func testCloseUnblocksRead(t *testing.T, subject Transported) {
	s, _ := secure(t, subject, subject.Clients[0])
	ended := make(chan error, 1)
	go func() {
		_, err := s.server.Read(make([]byte, 1))
		ended <- err
	}()
	_, err := s.server.Write([]byte("x")) // a write does not disturb the read
	require.NoError(t, err)
	s.server.Close()
	select {
	case err := <-ended:
		require.Error(t, err)
	case <-time.After(waitTimeout):
		require.Fail(t, "Close did not unblock the read")
	}
}

// testCloseWithFullBuffer closes a connection whose send buffer is full, with and
// without a write in flight.
func testCloseWithFullBuffer(t *testing.T, subject Transported) {
	for _, writing := range []bool{true, false} {
		s, _ := secure(t, subject, subject.Clients[0])
		// Without a write in flight, a deadline ends the blocked write before Close is called.
		if !writing {
			require.NoError(t, s.tcp.SetWriteDeadline(time.Now().Add(200*time.Millisecond)))
		}
		ended := make(chan error, 1)
		go func() {
			for {
				if _, err := s.server.Write(make([]byte, 256<<10)); err != nil {
					ended <- err
					return
				}
			}
		}()
		if writing {
			require.Eventually(t, func() bool { return sendBufferFull(s.tcp) }, waitTimeout, 10*time.Millisecond)
		} else {
			require.ErrorIs(t, <-ended, os.ErrDeadlineExceeded)
			require.NoError(t, s.tcp.SetWriteDeadline(time.Time{}))
		}
		requireReturns(t, s.tcp, "Close", func() { s.server.Close() })
		if writing {
			require.Error(t, <-ended)
		}
	}
}

// sendBufferFull reports whether a connection's send buffer is full.
func sendBufferFull(nc net.Conn) bool {
	raw, err := nc.(*net.TCPConn).SyscallConn()
	if err != nil {
		return false
	}
	return !writable(raw)
}

// testConnectionsOutliveTransport checks that open connections keep working after the transport is
// closed.
func testConnectionsOutliveTransport(t *testing.T, subject Transported) {
	s, _ := secure(t, subject, subject.Clients[0])
	require.NoError(t, subject.Transport.Close())
	_, err := s.server.Write([]byte("still here"))
	require.NoError(t, err)
	require.NoError(t, s.client.SetReadDeadline(time.Now().Add(waitTimeout)))
	got := make([]byte, len("still here"))
	_, err = io.ReadFull(s.client, got)
	require.NoError(t, err)
}
