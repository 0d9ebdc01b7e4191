package pool

import (
	"context"
	"io"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/transport"
)

// unnumbered is a session without request numbers, as those of Iggy 0.8 are.
type unnumbered struct{ toySession }

func (*unnumbered) Seal([]byte) uint64 { return 0 }
func (*unnumbered) Close(*Conn)        {}

// slowConn is a worker whose last request was slow. The test plays the server.
type slowConn struct {
	t        *testing.T
	worker   *worker
	conn     *Conn
	server   net.Conn
	requests chan []byte // that the server has received
}

// withSlowConn runs a test in virtual time, from the moment at which the server has the first ping.
func withSlowConn(t *testing.T, session Session, test func(t *testing.T, s slowConn, ping []byte)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := config("127.0.0.1:1") // the pool is not started
		cfg.RequestTimeout = 5 * pingInterval
		p := newPool(t, cfg, zap.NewNop())
		p.opts.PipelinedPings = true
		near, far := net.Pipe()
		w := &worker{pool: p, lane: Send, metrics: p.opts.Metrics.ofLane(Send), pinned: make(chan *call), session: session, took: slowRequest}
		s := slowConn{t, w, newConn(near, p.protocol, session, 0), far, make(chan []byte, 10)}
		allowed := make(chan struct{})
		close(allowed)
		var running sync.WaitGroup
		running.Go(s.receive)
		running.Go(func() { w.serve(context.Background(), s.conn, allowed) })
		defer running.Wait()
		defer s.conn.shutdown()
		test(t, s, <-s.requests)
	})
}

func (s slowConn) receive() {
	for {
		frame := make([]byte, 4)
		if _, err := io.ReadFull(s.server, frame); err != nil {
			return
		}
		s.requests <- frame
	}
}

// respond returns when the worker has dealt with the response.
func (s slowConn) respond(request []byte) {
	_, err := s.server.Write(request)
	require.NoError(s.t, err)
	synctest.Wait()
}

// offer gives the worker a request, and reports whether it is taken at once.
func (s slowConn) offer(r Request) (_ *call, taken bool) {
	c := &call{Request: r, done: make(chan error, 1)}
	synctest.Wait()
	select {
	case s.worker.pinned <- c:
		return c, true
	default:
		return nil, false
	}
}

func TestRequestDoesNotWaitForASlowPing(t *testing.T) {
	for name, session := range map[string]Session{"with request numbers": new(toySession), "without": new(unnumbered)} {
		t.Run(name, func(t *testing.T) {
			withSlowConn(t, session, func(t *testing.T, s slowConn, ping []byte) {
				c, taken := s.offer(Request{Frame: request('a'), Name: NameSend})
				require.True(t, taken)
				sent := <-s.requests
				s.respond(ping)
				require.Empty(t, c.done, "the response to the ping is not that to the request")
				s.respond(sent)
				require.NoError(t, <-c.done)
				require.Equal(t, sent, c.response.Header)
			})
		})
	}
}

func TestUnansweredSlowPingTimesOut(t *testing.T) {
	withSlowConn(t, new(toySession), func(t *testing.T, s slowConn, _ []byte) {
		time.Sleep(2 * slowRequest)
		_, taken := s.offer(Request{Frame: request('a'), Name: NameSend})
		require.False(t, taken, "the ping is overdue")
		<-s.conn.closed
		require.ErrorIs(t, s.conn.cause, transport.ErrTimeout)
		require.Empty(t, s.requests, "the first ping has timed out")
	})
}

func TestFastPingEndsPipelining(t *testing.T) {
	withSlowConn(t, new(toySession), func(t *testing.T, s slowConn, ping []byte) {
		require.NotNil(t, s.conn.ahead.Load())
		s.respond(ping)
		<-s.requests
		require.Nil(t, s.conn.ahead.Load())
	})
}

func TestPingsArePipelinedOnlyWellWithinTheRequestTimeout(t *testing.T) {
	t.Parallel()
	cfg := config("127.0.0.1:1") // the pool is not started
	cfg.RequestTimeout = 5 * time.Second
	p := newPool(t, cfg, zap.NewNop())
	p.opts.PipelinedPings = true
	for took, want := range map[time.Duration]bool{time.Millisecond: false, slowRequest: true, 2 * time.Second: true, 3 * time.Second: false} {
		w := worker{pool: p, took: took}
		require.Equal(t, want, w.mayPingAhead(new(Conn)), "after a round trip of %v", took)
	}
}

// A request that is rejected without being sent ends the wait for a ping, whose response is still due.
func TestResponsesToTwoPingsAreNotMixedUp(t *testing.T) {
	withSlowConn(t, new(unnumbered), func(t *testing.T, s slowConn, first []byte) {
		rejected, taken := s.offer(Request{Frame: request('a'), Name: NameSend, Connection: 7})
		require.True(t, taken)
		require.ErrorIs(t, <-rejected.done, driver.ErrConnectionChanged)
		second := <-s.requests
		s.respond(first)
		s.respond(second)
		require.False(t, s.conn.isClosed())
	})
}

// offerWithFollowUp gives the worker a write with a follow-up, after a round trip of the given duration. It returns once
// the server has the write.
func (s slowConn) offerWithFollowUp(ping []byte, took time.Duration) (_ *call, write []byte) {
	time.Sleep(took)
	s.respond(ping)
	c, taken := s.offer(Request{Frame: request('a'), FollowUp: request('f'), Write: true, Name: NameSend})
	require.True(s.t, taken)
	write = <-s.requests
	synctest.Wait()
	return c, write
}

func TestFollowUpIsPipelinedOnASlowConnection(t *testing.T) {
	withSlowConn(t, new(unnumbered), func(t *testing.T, s slowConn, ping []byte) {
		c, write := s.offerWithFollowUp(ping, slowRequest)
		require.Len(t, s.requests, 1)
		followUp := <-s.requests
		s.respond(slices.Concat(write, followUp))
		require.NoError(t, <-c.done)
		require.Equal(t, write, c.response.Header)
		require.Equal(t, followUp, c.response.FollowUp.Header)
		require.False(t, s.conn.isClosed())
	})
}

// Nagle's algorithm would delay a pipelined response by 40 ms.
func TestFollowUpWaitsOnAFastConnection(t *testing.T) {
	withSlowConn(t, new(unnumbered), func(t *testing.T, s slowConn, ping []byte) {
		c, write := s.offerWithFollowUp(ping, 0)
		require.Empty(t, s.requests)
		s.respond(write)
		require.Empty(t, c.done)
		s.respond(<-s.requests)
		require.NoError(t, <-c.done)
		require.Equal(t, request('f'), c.response.FollowUp.Header)
	})
}

func TestRefusedWriteAwaitsItsPipelinedFollowUp(t *testing.T) {
	withSlowConn(t, new(unnumbered), func(t *testing.T, s slowConn, ping []byte) {
		c, _ := s.offerWithFollowUp(ping, slowRequest)
		s.respond(request('!'))
		require.Empty(t, c.done, "the next request would get the follow-up's response")
		s.respond(<-s.requests)
		require.NoError(t, <-c.done)
		require.NotZero(t, c.response.Status)
	})
}

func TestWriteIsLostWithItsFollowUp(t *testing.T) {
	for name, took := range map[string]time.Duration{"fast": 0, "slow": slowRequest} {
		t.Run(name, func(t *testing.T) {
			withSlowConn(t, new(unnumbered), func(t *testing.T, s slowConn, ping []byte) {
				c, write := s.offerWithFollowUp(ping, took)
				s.respond(write)
				err := <-c.done
				require.ErrorAs(t, err, new(*LostError))
				require.ErrorIs(t, err, transport.ErrTimeout)
			})
		})
	}
}
