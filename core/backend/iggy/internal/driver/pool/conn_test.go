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
