package v08_test

import (
	"bytes"
	"cmp"
	"errors"
	"math"
	"net"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/transport"
)

// small has one connection of each kind, and reconnects quickly.
func small(address string) driver.Config {
	cfg := configFor(address)
	cfg.Connections = driver.Connections{Send: 1, Poll: 1, Admin: 1}
	cfg.MaxBackoff = 20 * time.Millisecond
	return cfg
}

// impatient is small with a short request timeout. On a busy machine any request
// can reach it, so tests make their calls through submitted.
func impatient(address string) driver.Config {
	cfg := small(address)
	cfg.RequestTimeout = 300 * time.Millisecond
	return cfg
}

// submitted repeats a call until its request has been sent, and returns its error.
func submitted(t *testing.T, call func() error) (err error) {
	t.Helper()
	require.Eventually(t, func() bool {
		err = call()
		return !errors.Is(err, errAway) && !errors.Is(err, pool.ErrOverloaded) && !errors.Is(err, pool.ErrNotSent)
	}, soon, tick)
	return err
}

var anywhere = driver.Topic{Stream: "stream", Name: "topic"}

func pollOnce(t *testing.T, c *observed) error {
	_, err := c.Poll(t.Context(), anywhere, 0, iggcon.OffsetPollingStrategy(0), 10)
	return err
}

// What is wrong with a reply decides what its caller is told: a send may have
// been executed, a poll cannot have changed anything. The next call works.
func TestBrokenReplies(t *testing.T) {
	t.Parallel()
	huge := make([]byte, headerBytes)
	putHeader(huge, 0, math.MaxUint32)
	short := make([]byte, headerBytes+3)
	putHeader(short, 0, 100)
	counted := make([]byte, 16)
	counted[12] = 9          // messages, of which there are none
	none := make([]byte, 16) // messages
	tooMany := append(reply(0, none), reply(0, none)...)
	errUnasked := errors.New("the request succeeds, and the connection is replaced")
	for name, test := range map[string]struct {
		raw  []byte
		is   error
		keep bool
	}{
		"cut before":        {raw: nil},
		"cut in the header": {raw: huge[:5]},
		"cut in the body":   {raw: short},
		"silence":           {raw: nil, keep: true, is: errDeadline},
		"half, then still":  {raw: short, keep: true, is: errDeadline},
		"huge":              {raw: huge, keep: true, is: driver.ErrReplyTooLarge},
		"too short to read": {raw: reply(0, []byte{1, 2, 3}), keep: true, is: driver.ErrBadReply},
		"nothing":           {raw: reply(0, nil), keep: true, is: driver.ErrBadReply},
		"messages missing":  {raw: reply(0, counted), keep: true, is: driver.ErrBadReply},
		"a TLS alert":       {raw: []byte{21, 3, 3, 0, 2, 2, 10}, is: transport.ErrServerTLS},
		"two":               {raw: tooMany, keep: true, is: errUnasked},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			config := small
			if test.is == errDeadline {
				config = impatient
			}
			poll := newFake(t, once(on(cmdPoll, test.raw, test.keep)))
			c := start(t, config(poll.address()))
			if err := submitted(t, func() error { return pollOnce(t, c) }); test.is == errUnasked {
				require.NoError(t, err)
			} else {
				require.ErrorIs(t, err, backend.ErrUnavailable)
				require.ErrorIs(t, err, cmp.Or(test.is, backend.ErrUnavailable))
			}
			require.Eventually(t, func() bool { return pollOnce(t, c) == nil }, soon, tick)

			if test.is == driver.ErrBadReply {
				return // the SDK does not look into the reply to a send
			}
			send := newFake(t, once(on(cmdSend, test.raw, test.keep)))
			c = start(t, config(send.address()))
			if err := submitted(t, func() error { return c.send(t.Context(), anywhere, 0, messages(1)) }); test.is == errUnasked {
				require.NoError(t, err)
			} else {
				var lost *driver.Unanswered
				require.ErrorAs(t, err, &lost)
				require.ErrorIs(t, err, backend.ErrOutcomeUnknown)
				require.ErrorIs(t, err, cmp.Or(test.is, backend.ErrOutcomeUnknown))
				require.NoError(t, lost.Settle(t.Context()))
			}
			require.Eventually(t, func() bool { return c.send(t.Context(), anywhere, 0, messages(1)) == nil }, soon, tick)
		})
	}
}

// once has h handle its command a single time.
func once(h handler) handler {
	var did atomic.Bool
	return func(f *fake, conn net.Conn, code uint32, body []byte) (bool, bool) {
		if did.Load() {
			return false, true
		}
		handled, keep := h(f, conn, code, body)
		if handled {
			did.Store(true)
		}
		return handled, keep
	}
}

// A length alone must not cost the memory that it speaks of.
// It counts the allocations of the whole process, so it does not run in parallel.
func TestLengthsCostNothing(t *testing.T) {
	huge := make([]byte, headerBytes)
	putHeader(huge, 0, math.MaxUint32)
	c := start(t, small(newFake(t, on(cmdPoll, huge, true)).address()))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range 20 {
		require.ErrorIs(t, submitted(t, func() error { return pollOnce(t, c) }), driver.ErrReplyTooLarge)
	}
	runtime.ReadMemStats(&after)
	require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(1<<30))
}

// A reply that drips in keeps nobody longer than silence does.
func TestDrip(t *testing.T) {
	t.Parallel()
	whole := reply(0, make([]byte, 1<<16))
	f := newFake(t, func(_ *fake, conn net.Conn, code uint32, _ []byte) (bool, bool) {
		if code != cmdPoll {
			return false, true
		}
		for i := range whole {
			if _, err := conn.Write(whole[i : i+1]); err != nil {
				return true, false
			}
			time.Sleep(time.Millisecond)
		}
		return true, true
	})
	c := start(t, impatient(f.address()))
	require.ErrorIs(t, submitted(t, func() error { return pollOnce(t, c) }), errDeadline)
}

// What the SDK does not read of a reply must not be taken for the next one.
func TestBodiesThatTheSDKLeaves(t *testing.T) {
	t.Parallel()
	f := newFake(t, func(_ *fake, conn net.Conn, code uint32, _ []byte) (bool, bool) {
		switch code {
		case cmdSend:
			answer(conn, 2010, make([]byte, 100_000))
		case cmdTopics:
			answer(conn, 0, []byte{7})
		case cmdDeleteTopic:
			answer(conn, 2010, make([]byte, 100_000))
		default:
			return false, true
		}
		return true, true
	})
	c := start(t, small(f.address()))
	for range 3 {
		require.Equal(t, ierror.TopicIdNotFoundCode, driver.Code(c.send(t.Context(), anywhere, 0, messages(1))))
		require.Equal(t, ierror.TopicIdNotFoundCode, driver.Code(c.DeleteTopic(t.Context(), anywhere)))
		got, err := c.Topics(t.Context(), "s")
		require.NoError(t, err)
		require.Empty(t, got)
	}
	require.Equal(t, 3, f.count(cmdLogin), "no connection was replaced")
}

func TestCodes(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		code   ierror.Code
		is     error
		logins int
	}{
		"a refusal is the caller's":   {ierror.TopicIdNotFoundCode, nil, 3},
		"a full disk leaves it open":  {ierror.CannotAppendMessageCode, backend.ErrOutcomeUnknown, 4},
		"an unknown code, too":        {4_000_000, backend.ErrOutcomeUnknown, 4},
		"a lost login is made again":  {ierror.UnauthenticatedCode, backend.ErrUnavailable, 4},
		"as is a stale client's":      {ierror.StaleClientCode, backend.ErrUnavailable, 4},
		"and one of a server's end":   {ierror.DisconnectedCode, backend.ErrUnavailable, 4},
		"half-read requests end it":   {ierror.InvalidCommandCode, nil, 4},
		"too large is the caller's":   {ierror.TooBigMessagePayloadCode, nil, 3},
		"no permission is no session": {ierror.UnauthorizedCode, nil, 3},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFake(t, once(on(cmdSend, reply(uint32(test.code), nil), true)))
			c := start(t, small(f.address()))
			err := c.send(t.Context(), anywhere, 0, messages(1))
			require.Error(t, err)
			if test.is != nil {
				require.ErrorIs(t, err, test.is)
			} else {
				require.NotErrorIs(t, err, backend.ErrUnavailable)
				require.NotErrorIs(t, err, backend.ErrOutcomeUnknown)
			}
			if test.code < 1_000_000 {
				cause, ok := errors.AsType[ierror.IggyError](err)
				require.True(t, ok)
				require.Equal(t, test.code, cause.Code())
			}
			if test.is == backend.ErrUnavailable {
				require.Zero(t, driver.Code(err), "the store would take a code for a rejection")
			}
			require.Eventually(t, func() bool { return f.count(cmdLogin) == test.logins }, soon, tick)
			require.Eventually(t, func() bool { return c.send(t.Context(), anywhere, 0, messages(1)) == nil }, soon, tick)
		})
	}
}

// The SDK asks for the leader of the cluster after every login, and would dial it
// by itself.
func TestNobodyAsksForTheLeader(t *testing.T) {
	t.Parallel()
	f := newFake(t, nil)
	start(t, small(f.address()))
	require.Zero(t, f.count(cmdCluster))
	require.Equal(t, 3, f.count(cmdLogin))
}

// While the server is silent the first to wait finds out, and nobody waits again.
// One answer is enough to go on.
func TestSilenceFailsFast(t *testing.T) {
	t.Parallel()
	var silent atomic.Bool
	f := newFake(t, func(*fake, net.Conn, uint32, []byte) (bool, bool) { return silent.Load(), true })
	c := start(t, impatient(f.address()))
	silent.Store(true)
	require.ErrorIs(t, submitted(t, func() error { return pollOnce(t, c) }), errDeadline)
	require.False(t, c.Up())
	for _, err := range []error{c.send(t.Context(), anywhere, 0, messages(1)), pollOnce(t, c)} {
		require.ErrorIs(t, err, backend.ErrUnavailable)
		require.ErrorIs(t, err, errAway, "it is refused before it is queued")
	}
	require.Zero(t, f.count(cmdSend))
	silent.Store(false)
	f.cut() // what it has not answered it never will
	require.Eventually(t, func() bool { return c.Up() && pollOnce(t, c) == nil }, soon, tick)
}

// A server that stops in order says so to everybody, also behind a last reply.
func TestFarewell(t *testing.T) {
	t.Parallel()
	farewell := make([]byte, headerBytes)
	putHeader(farewell, uint32(ierror.DisconnectedCode), 0)
	for name, head := range map[string][]byte{"alone": nil, "behind a reply": make([]byte, headerBytes)} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			core, logs := observer.New(zapcore.WarnLevel)
			f := newFake(t, on(cmdSend, append(bytes.Clone(head), farewell...), true))
			c := create(t, small(f.address()), zap.New(core))
			require.NoError(t, c.Start(t.Context()))
			defer c.Close()
			if head != nil {
				require.NoError(t, c.send(t.Context(), anywhere, 0, messages(1)))
			} else {
				f.sayToOne(farewell)
			}
			require.Eventually(t, func() bool { return logs.Len() > 0 }, soon, tick)
			require.Equal(t, "the Iggy server is stopping", logs.All()[0].ContextMap()["error"])
		})
	}
}

// Bytes that come with a response must not become part of the next one.
func TestTrailingBytesEndTheConnection(t *testing.T) {
	t.Parallel()
	for _, extra := range [][]byte{{0}, reply(0, nil)} {
		f := newFake(t, on(cmdSend, append(reply(0, nil), extra...), true))
		c := start(t, small(f.address()))
		by, err := c.sendOn(t.Context(), 0, anywhere, 0, messages(1))
		require.NoError(t, err)
		_, err = c.sendOn(t.Context(), by, anywhere, 0, messages(1))
		require.ErrorIs(t, err, backend.ErrUnavailable)
		require.Equal(t, 1, f.count(cmdSend))
	}
}
