package pool

import (
	"bytes"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A body arrives whole, and its length alone costs nothing.
func TestReadBody(t *testing.T) {
	t.Parallel()
	large := make([]byte, 3*firstAllocation+17)
	for i := range large {
		large[i] = byte(i * 7)
	}
	for _, size := range []int{0, 1, 100, firstAllocation, firstAllocation + 1, len(large)} {
		for _, head := range []int{0, min(size, 1), min(size, 1000)} {
			got, err := readBody(io.MultiReader(bytes.NewReader(large[:head]), bytes.NewReader(large[head:])), make([]byte, 100), int64(size), func() {})
			require.NoError(t, err)
			require.True(t, bytes.Equal(large[:size], got))
		}
	}
	_, err := readBody(strings.NewReader("abc"), nil, 1<<40, func() {})
	require.Error(t, err)
}

// The server responds only once it has both the ping and the request.
func TestPingAhead(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ pong, err string }{
		"the ping succeeds": {pong: ".\x00\x01\x00"},
		"the ping fails":    {pong: "!\x00\x01\x00", err: "responded to a ping"},
	} {
		near, far := net.Pipe()
		c := newConn(near, new(toy), new(toySession), 0)
		go func() {
			both := make([]byte, 8)
			_, _ = io.ReadFull(far, both)
			_, _ = far.Write(append([]byte(test.pong), both[4:]...))
		}()
		c.pingAhead()
		frame := request('a')
		if response, err := c.RoundTrip(frame); test.err != "" {
			require.ErrorContains(t, err, test.err, name)
		} else {
			require.NoError(t, err, name)
			require.Equal(t, frame, response.Header, name)
		}
		c.shutdown()
	}
}

// A reset shows that the kernel has dropped whatever it had left to send.
func TestOnlyAnUnansweredWriteResetsItsConnection(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ write, answered, reset bool }{
		"unanswered write": {write: true, reset: true},
		"answered write":   {write: true, answered: true},
		"unanswered read":  {},
	} {
		t.Run(name, func(t *testing.T) {
			near, far := tcpPair(t)
			c := newConn(near, new(toy), new(toySession), 0)
			sent, done := request('a'), make(chan error, 1)
			go func() {
				_, err := c.exchange(&exchange{frame: sent, number: c.session.Seal(sent), write: test.write})
				done <- err
			}()
			received := make([]byte, len(sent))
			_, err := io.ReadFull(far, received)
			require.NoError(t, err)
			if test.answered {
				_, err = far.Write(received)
				require.NoError(t, err)
				require.NoError(t, <-done)
			}
			c.shutdown()
			_, err = io.ReadAll(far)
			require.Equal(t, test.reset, err != nil, "%v", err)
		})
	}
}

func tcpPair(t *testing.T) (near, far net.Conn) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { _ = listener.Close() }()
	near, err = net.Dial("tcp", listener.Addr().String())
	require.NoError(t, err)
	far, err = listener.Accept()
	require.NoError(t, err)
	t.Cleanup(func() { _ = far.Close() })
	return near, far
}
