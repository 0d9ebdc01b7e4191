package simnet

import (
	"context"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var a, b = netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")

// pair is a connection from a to b.
type pair struct {
	*Network
	dialer, listener *Process
	address          string
	client, server   net.Conn
}

func connected(t *testing.T, name string, test func(*testing.T, pair)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			p := pair{Network: New(1, time.Millisecond, time.Millisecond)}
			p.dialer, p.listener = p.Process(a), p.Process(b)
			l, err := p.listener.Listen(":0")
			require.NoError(t, err)
			p.address = l.Addr().String()
			p.client, err = p.dialer.Dial(t.Context(), p.address)
			require.NoError(t, err)
			p.server, err = l.Accept()
			require.NoError(t, err)
			test(t, p)
		})
	})
}

func write(t *testing.T, c net.Conn, text string) {
	t.Helper()
	_, err := io.WriteString(c, text)
	require.NoError(t, err)
}

// receives reads for a minute. A nil end is the end of the stream.
func receives(t *testing.T, c net.Conn, want string, end error) {
	t.Helper()
	require.NoError(t, c.SetReadDeadline(time.Now().Add(time.Minute)))
	got, err := io.ReadAll(c)
	require.ErrorIs(t, err, end)
	require.Equal(t, want, string(got))
}

func TestNetwork(t *testing.T) {
	silence := os.ErrDeadlineExceeded
	connected(t, "a delay keeps the order", func(t *testing.T, p pair) {
		heal := p.Slow(a, b, 90*time.Second)
		write(t, p.client, "1")
		heal()
		write(t, p.client, "2")
		receives(t, p.server, "", silence)
		receives(t, p.server, "12", silence)
	})
	connected(t, "a cut holds one direction, beyond the sender's death", func(t *testing.T, p pair) {
		heal := p.Cut(a, b)
		write(t, p.client, "late")
		write(t, p.server, "back")
		receives(t, p.client, "back", silence)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := p.dialer.Dial(ctx, p.address)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		p.dialer.Kill()
		receives(t, p.server, "", silence)
		heal()
		receives(t, p.server, "late", nil)
	})
	connected(t, "each direction counts its uses", func(t *testing.T, p pair) {
		out, back := p.Uses(a, b), p.Uses(b, a)
		write(t, p.client, "1")
		require.Equal(t, []int{out + 1, back}, []int{p.Uses(a, b), p.Uses(b, a)})
	})
	connected(t, "a reset discards", func(t *testing.T, p pair) {
		write(t, p.client, "lost")
		p.Reset(b, a)
		receives(t, p.server, "", syscall.ECONNRESET)
		receives(t, p.client, "", syscall.ECONNRESET)
	})
	connected(t, "a pause holds both directions", func(t *testing.T, p pair) {
		resume := p.listener.Pause()
		write(t, p.client, "in")
		write(t, p.server, "out")
		receives(t, p.client, "", silence)
		receives(t, p.server, "", silence)
		resume()
		receives(t, p.client, "out", silence)
		receives(t, p.server, "in", silence)
	})
	connected(t, "a process that dies in a pause has sent nothing", func(t *testing.T, p pair) {
		write(t, p.server, "before")
		p.listener.Pause()
		write(t, p.server, "during")
		p.listener.Kill()
		receives(t, p.client, "before", nil)
		_, err := p.dialer.Dial(t.Context(), p.address)
		require.ErrorIs(t, err, syscall.ECONNREFUSED)
		_, err = p.Process(b).Listen(p.address)
		require.NoError(t, err)
	})
	connected(t, "a full buffer stops the writer", func(t *testing.T, p pair) {
		require.NoError(t, p.client.SetWriteDeadline(time.Now().Add(time.Minute)))
		written, err := p.client.Write(make([]byte, BufferSize+1))
		require.ErrorIs(t, err, silence)
		require.Equal(t, BufferSize, written)
	})
}
