package server

import (
	"crypto/tls"
	"encoding/binary"
	"io"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/security"
)

// These tests repeat those of timeouts and of memory on connections with TLS.

// pipesByTLS is pipes that speak TLS, with a login if that is asked for.
func pipesByTLS(t *testing.T, login bool, handlers ...handler.Handler) *running {
	t.Helper()
	secured := newTLS(t)
	secured.config.SessionTicketsDisabled = true // a pipe cannot buffer tickets that are not read yet
	opened := Protocol{Name: "TLS", Login: login, Open: func(NamedListener) (Transport, error) { return secured, nil }}
	return pipesWith(t, []Option{WithProtocols(opened), WithLogins(&logins{})}, byTLS, handlers...)
}

// pipeTLS connects, and agrees on TLS.
func (r *running) pipeTLS() *client {
	r.t.Helper()
	c := r.pipe()
	c.handshakeTLS()
	return c
}

// handshakeTLS secures the client's connection.
func (c *client) handshakeTLS() {
	c.t.Helper()
	secured := tls.Client(c.Conn, &tls.Config{InsecureSkipVerify: true}) // the server is the test's own
	require.NoError(c.t, secured.Handshake())
	c.Conn = secured
}

// The handshake has first_request_timeout from the accept. After it, only a connection that
// needs no authentication may wait for its first use.
func TestSilenceOverTLS(t *testing.T) {
	t.Parallel()
	for login, allowed := range map[bool]time.Duration{false: 10 * time.Minute, true: 30 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			r := pipesByTLS(t, login, newParked().asks())
			require.Equal(t, 30*time.Second, r.pipe().closedAfter(), "no handshake")
			require.Equal(t, allowed, r.pipeTLS().closedAfter())
		})
	}
}

// A pool of unused connections looks like a flood of handshakes, but only for first_request_timeout.
func TestUnusedPoolIsNotThrottledForLong(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := pipesByTLS(t, false, newParked().asks())
		r.computing = security.NewCPULimiterWithSlots(1)
		throttled := func() bool { return r.computing.Suspects.Has(netip.Addr{}) }
		var pool []*client
		for range 20 {
			pool = append(pool, r.pipeTLS())
		}
		time.Sleep(29 * time.Second)
		require.True(t, throttled())
		time.Sleep(2 * time.Second)
		require.False(t, throttled())

		time.Sleep(5 * time.Minute)
		pool[0].ask(quick(0), 4)
		for _, c := range pool {
			c.expectClosed()
		}
		r.closed("idle_timeout", len(pool))
		require.False(t, throttled())
	})
}

// A flood stays throttled although its older connections no longer count.
func TestFloodOfSilentHandshakesStaysThrottled(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := pipesByTLS(t, false, newParked().asks())
		r.computing = security.NewCPULimiterWithSlots(1)
		var flood []*client
		for second := range 70 {
			flood = append(flood, r.pipeTLS())
			time.Sleep(time.Second)
			if second >= 10 {
				require.True(t, r.computing.Suspects.Has(netip.Addr{}), "after %d s", second)
			}
		}
		for _, c := range flood {
			c.expectClosed()
		}
	})
}

// A valid length followed by too few bytes, or none, times out as on a plaintext connection.
// No buffer is kept for the missing bytes.
func TestSilentPrefixesOverTLS(t *testing.T) {
	t.Parallel()
	for _, login := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			r := pipesByTLS(t, login, newParked().asks())
			first := quick(0)
			if login {
				first = token("open")
			}
			var before []*client
			began := time.Now()
			for _, size := range []uint32{1, 1 << 10, 12 << 10} {
				c := r.pipeTLS()
				c.sendRaw(binary.BigEndian.AppendUint32(nil, size))
				before = append(before, c)
			}
			synctest.Wait()
			require.Empty(t, r.bulk.taken)
			for _, c := range before {
				c.closedAfter()
				require.Equal(t, 30*time.Second, time.Since(began))
			}
			r.closed("first_request_timeout", len(before))

			c := r.pipeTLS()
			c.ask(first, 4)
			c.sendRaw(binary.BigEndian.AppendUint32(nil, 100<<20))
			synctest.Wait()
			require.Empty(t, r.bulk.taken)
			c.sendRaw(make([]byte, oneRecord/2))
			synctest.Wait()
			require.Empty(t, r.bulk.taken, "for half a record")
			require.InDelta(t, 115, c.closedAfter().Seconds(), 0.01)
			r.closed("read_timeout", 1)

			c = r.pipeTLS()
			c.ask(first, 4)
			c.sendRaw(binary.BigEndian.AppendUint32(nil, 100<<20))
			for range 3 {
				c.sendRaw(make([]byte, oneRecord))
			}
			synctest.Wait()
			require.Len(t, r.bulk.taken, 1, "for a client that sends")
			c.closedAfter()
			synctest.Wait()
			require.Empty(t, r.bulk.taken, "given back")
			r.closed("read_timeout", 2)
		})
	}
}

// An unread response times out as on a plaintext connection.
func TestWriteTimeoutOverTLS(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, fetching := withUnreadResponses(func(h handler.Handler) *running { return pipesByTLS(t, false, h) })
		fetching(r.pipeTLS)
		require.Empty(t, r.bulk.taken)
	})
}

// A request in pieces of one byte, each a record of its own, is one request, and its
// pieces buy it no time.
func TestTrickleOverTLS(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := pipesByTLS(t, false, newParked().asks())
		c := r.pipeTLS()
		for _, b := range frame(quick(7), 4, 0) {
			c.sendRaw([]byte{b})
		}
		require.Equal(t, int16(7), code(c.answer(quick(7), 4)))
		trickled := c.trickle(frame(quick(0), 4, 1), 4*time.Second)
		n, err := io.Copy(io.Discard, c)
		require.NoError(t, err, "the end is told")
		require.Zero(t, n)
		require.Equal(t, 4, <-trickled)
		r.closed("read_timeout", 1)
	})
}
