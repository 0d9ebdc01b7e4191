package pool

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	soon = time.Minute // guards against hangs
	tick = 2 * time.Millisecond
)

// toy is a protocol whose sessions outlive connections. A request is a letter, a u8 session and
// a u16 number. The response is a copy of it, or has the letter ! for an error.
type toy struct{ sessions atomic.Uint32 }

func request(letter byte) []byte { return []byte{letter, 0, 0, 0} }

func (*toy) HeaderSize() int                           { return 4 }
func (*toy) Unsolicited([]byte) error                  { return errors.New("unsolicited") }
func (*toy) Judge(*Request, Response) (Verdict, error) { return Answered, nil }
func (*toy) Ping() []byte                              { return request('.') }
func (p *toy) NewSession() Session                     { return &toySession{id: byte(p.sessions.Add(1))} }
func (*toy) ParseHeader(b []byte) (Header, error) {
	header := Header{Number: uint64(binary.LittleEndian.Uint16(b[2:]))}
	if b[0] == '!' {
		header.Status = 1
	}
	return header, nil
}

type toySession struct {
	id     byte
	number uint16
}

// Open registers (R) or binds (B).
func (s *toySession) Open(c *Conn) (string, error) {
	letter := byte('B')
	if s.number == 0 {
		letter = 'R'
	}
	_, err := c.RoundTrip(request(letter))
	return "", err
}

func (s *toySession) Seal(frame []byte) uint64 {
	s.number++
	frame[1] = s.id
	binary.LittleEndian.PutUint16(frame[2:], s.number)
	return uint64(s.number)
}

// Close logs out (L).
func (s *toySession) Close(c *Conn) { _, _ = c.RoundTrip(request('L')) }

// server answers every request but two: it never answers w, and closes the connection on a new x.
type server struct {
	net.Listener
	mu   sync.Mutex
	seen [][4]byte
}

func newServer(t *testing.T, address string) *server {
	l, err := net.Listen("tcp", address)
	require.NoError(t, err)
	s := &server{Listener: l}
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go s.serve(c)
		}
	}()
	t.Cleanup(func() { _ = l.Close() })
	return s
}

func (s *server) serve(c net.Conn) {
	defer func() { _ = c.Close() }()
	for {
		var r [4]byte
		if _, err := io.ReadFull(c, r[:]); err != nil {
			return
		}
		s.mu.Lock()
		repeated := slices.Contains(s.seen, r)
		s.seen = append(s.seen, r)
		s.mu.Unlock()
		if r[0] == 'x' && !repeated {
			return
		} else if r[0] != 'w' {
			_, _ = c.Write(r[:])
		}
	}
}

var requestNames = map[byte]string{'R': "register", 'B': "bind", 'L': "logout", 'a': "answered", 'x': "lost", 'w': "waiting"}

// histories returns the requests that each session has sent, without pings, sorted.
func (s *server) histories() (all []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	bySession := map[byte]string{}
	for _, r := range s.seen {
		if r[0] != '.' {
			bySession[r[1]] += " " + requestNames[r[0]]
		}
	}
	for _, history := range bySession {
		all = append(all, history[1:])
	}
	slices.Sort(all)
	return all
}

func config(address string) driver.Config {
	return driver.Config{
		Address: address, Connections: driver.Connections{Send: 1, Poll: 1, Admin: 1},
		RequestTimeout: time.Hour, ConnectTimeout: time.Hour, MaxBackoff: 20 * time.Millisecond,
	}
}

func newPool(t *testing.T, cfg driver.Config, log *zap.Logger) *Pool {
	p, err := New(cfg, new(toy), Options{Log: log, Metrics: NewMetrics(nil), LastConnection: new(atomic.Uint64)})
	require.NoError(t, err)
	t.Cleanup(p.Close)
	return p
}

func start(t *testing.T) (*Pool, *server) {
	t.Parallel()
	s := newServer(t, "127.0.0.1:0")
	p := newPool(t, config(s.Addr().String()), zap.NewNop())
	p.Start()
	require.Eventually(t, func() bool { return len(p.Locals()) == 3 }, soon, tick)
	return p, s
}

func TestSessionOutlivesItsConnection(t *testing.T) {
	p, s := start(t)
	_, err := p.Do(t.Context(), Request{Frame: request('x')})
	require.ErrorIs(t, err, backend.ErrUnavailable)
	require.Eventually(t, func() bool {
		_, err := p.Do(t.Context(), Request{Frame: request('a')})
		return err == nil
	}, soon, tick)
	p.Close()
	require.Equal(t, []string{"register logout", "register logout", "register lost bind answered logout"}, s.histories())
}

func TestLostWriteCanBeRepeated(t *testing.T) {
	p, s := start(t)
	_, err := p.Do(t.Context(), Request{Frame: request('x'), Write: true})
	var lost *LostError
	require.ErrorAs(t, err, &lost)
	require.ErrorIs(t, p.Use(t.Context(), lost.Session, func(*Conn) error { return io.EOF }), io.EOF)
	require.NoError(t, p.Use(t.Context(), lost.Session, func(c *Conn) error {
		_, err := c.Repeat(lost) // the server answers only the same bytes
		return err
	}))
	require.Eventually(t, func() bool { return p.opts.LastConnection.Load() == 4 && p.Up() }, soon, tick)
	p.Close()
	require.Equal(t, []string{"register logout", "register logout", "register logout", "register lost bind bind lost logout"}, s.histories())
}

// A request on a connection of its own can wait for any time. It delays nothing, and ends with its context.
func TestSeparateConnectionDelaysNothing(t *testing.T) {
	p, s := start(t)
	ctx, cancel := context.WithCancel(t.Context())
	waited := make(chan error)
	go func() {
		waited <- p.Use(ctx, p.protocol.NewSession(), func(c *Conn) error {
			_, err := c.RoundTrip(request('w'))
			return err
		})
	}()
	require.Eventually(t, func() bool { return slices.Contains(s.histories(), "register waiting") }, soon, tick)
	_, err := p.Do(t.Context(), Request{Frame: request('a'), Lane: Poll})
	require.NoError(t, err)
	cancel()
	require.Error(t, <-waited)
	require.EqualValues(t, 3, p.opts.LastConnection.Load())
}

func TestFurtherConnectionsOpenOnDemand(t *testing.T) {
	t.Parallel()
	s := newServer(t, "127.0.0.1:0")
	cfg := config(s.Addr().String())
	cfg.Connections.Send, cfg.Connections.Poll = Permanent+2, Permanent+1
	p := newPool(t, cfg, zap.NewNop())
	p.Start()
	open := func(n int) {
		t.Helper()
		require.Eventually(t, func() bool { return len(p.Locals()) == 2*Permanent+1+n }, soon, tick)
	}
	open(0)

	require.Eventually(t, func() bool { // the slot moves to the new connection
		response, err := p.Do(t.Context(), Request{Frame: request('a'), Lane: Send, Slot: Permanent + 1})
		return err == nil && response.Connection == 2*Permanent+2
	}, soon, tick)
	open(1)

	var waiting sync.WaitGroup
	for range Permanent + 1 { // the server never answers these
		waiting.Go(func() { _, _ = p.Do(t.Context(), Request{Frame: request('w'), Lane: Poll}) })
	}
	require.Eventually(t, func() bool {
		return len(slices.DeleteFunc(s.histories(), func(h string) bool { return h != "register waiting" })) == Permanent+1
	}, soon, tick)
	open(2)

	p.Disconnect()
	waiting.Wait()
	require.Eventually(t, func() bool { return p.opts.LastConnection.Load() == 2*(2*Permanent+1)+2 }, soon, tick)
	open(0)
}

func TestHeldConnectionTakesNoSends(t *testing.T) {
	p, _ := start(t)
	old := p.Locals()
	p.HoldSends()
	require.False(t, p.SendsHeld())
	p.Disconnect()
	require.Eventually(t, func() bool { return p.opts.LastConnection.Load() == 6 && p.Up() }, soon, tick)
	p.AllowSends(slices.DeleteFunc(old, func(peer string) bool { return slices.Contains(p.Locals(), peer) }))
	require.True(t, p.SendsHeld())

	for slot := range uint64(2) {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		_, err := p.Do(ctx, Request{Frame: request('a'), Lane: Send, Slot: slot, Write: true})
		cancel()
		require.ErrorIs(t, err, context.DeadlineExceeded)
	}
	_, err := p.Do(t.Context(), Request{Frame: request('a'), Lane: Poll})
	require.NoError(t, err)

	p.AllowSends(p.Locals())
	require.False(t, p.SendsHeld())
	_, err = p.Do(t.Context(), Request{Frame: request('a'), Lane: Send, Write: true})
	require.NoError(t, err)
}
