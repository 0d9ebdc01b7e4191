package pool

import (
	"bytes"
	"encoding/binary"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/internal/test/simnet"
)

const bulkSize = 12 << 20

// bulky is toy with bodies of bulkSize: the requests u and w have one, and so has the response to d.
type bulky struct{ toy }

func (p *bulky) ParseHeader(b []byte) (Header, error) {
	header, err := p.toy.ParseHeader(b)
	if b[0] == 'd' {
		header.BodySize = bulkSize
	}
	return header, err
}

// serveBulky never responds to w.
func serveBulky(c net.Conn) {
	defer func() { _ = c.Close() }()
	for r := make([]byte, 4); ; {
		_, err := io.ReadFull(c, r)
		if err == nil && (r[0] == 'u' || r[0] == 'w') {
			_, err = io.CopyN(io.Discard, c, bulkSize)
		}
		switch {
		case err != nil:
			return
		case r[0] == 'd':
			_, _ = c.Write(append(r, make([]byte, bulkSize)...))
		case r[0] != 'w':
			_, _ = c.Write(r)
		}
	}
}

// narrowLink is a pool whose connections each carry a rate, in virtual time.
type narrowLink struct {
	*Pool
	server *simnet.Process
}

func withNarrowLink(t *testing.T, rate int, timeout time.Duration, test func(*testing.T, narrowLink)) {
	synctest.Test(t, func(t *testing.T) {
		network, near, far := simnet.New(1, time.Millisecond, 0), netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")
		network.Narrow(near, far, rate)
		network.Narrow(far, near, rate)
		server := network.Process(far)
		defer server.Kill()
		listener, err := server.Listen(":0")
		require.NoError(t, err)
		go func() {
			for c, err := listener.Accept(); err == nil; c, err = listener.Accept() {
				go serveBulky(c)
			}
		}()
		cfg := config(listener.Addr().String())
		cfg.RequestTimeout, cfg.MaxReplyBytes = timeout, bulkSize
		p, err := New(cfg, new(bulky), Options{Log: zap.NewNop(), Metrics: NewMetrics(nil), LastConnection: new(atomic.Uint64), Network: network.Process(near)})
		require.NoError(t, err)
		defer p.Close()
		p.Start()
		require.NoError(t, p.WaitUp(t.Context()))
		test(t, narrowLink{p, server})
	})
}

func (l narrowLink) transfer(t *testing.T, letter byte) error {
	r := Request{Frame: request(letter), Lane: Send}
	if letter != 'd' {
		r.Payload = [][]byte{make([]byte, bulkSize)}
	}
	_, err := l.Do(t.Context(), r)
	return err
}

// The network's buffer takes the last third of a request at once, which then needs many timeouts to arrive.
func TestLargeTransfersOutlastTheTimeout(t *testing.T) {
	t.Parallel()
	for _, timeout := range []time.Duration{pingInterval / 2, 5 * time.Second} {
		withNarrowLink(t, 300<<10, timeout, func(t *testing.T, l narrowLink) {
			require.NoError(t, l.transfer(t, 'u'))
			require.NoError(t, l.transfer(t, 'd'))
		})
	}
}

func TestLargeTransfersEndWhenTheServerFreezes(t *testing.T) {
	t.Parallel()
	const timeout = 5 * time.Second
	for letter, freezes := range map[byte][]time.Duration{
		'u': {0, time.Second, 10 * time.Second}, // the last while only buffers hold the request
		'd': {0, time.Second, 7 * time.Second},
	} {
		for _, after := range freezes {
			withNarrowLink(t, 1<<20, timeout, func(t *testing.T, l narrowLink) {
				done := make(chan error, 1)
				go func() { done <- l.transfer(t, letter) }()
				time.Sleep(after)
				defer l.server.Pause()()
				limit := timeout + time.Millisecond
				if letter == 'd' { // what the server has sent still arrives
					limit += simnet.BufferSize / (1 << 20) * time.Second
				}
				select {
				case err := <-done:
					require.ErrorIs(t, err, driver.ErrTimeout)
				case <-time.After(limit):
					t.Fatalf("request %c has not timed out", letter)
				}
			})
		}
	}
}

func TestUnansweredLargeRequestTimesOutOnALiveServer(t *testing.T) {
	t.Parallel()
	withNarrowLink(t, 1<<30, time.Second, func(t *testing.T, l narrowLink) {
		require.ErrorIs(t, l.transfer(t, 'w'), driver.ErrTimeout)
		require.True(t, l.Reachable())
	})
}

func TestWriteInStepsKeepsTheBytes(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 1))
	for range 50 {
		var parts net.Buffers
		for range random.IntN(8) {
			part := make([]byte, []int{0, 8, progressStep, random.IntN(3 * progressStep)}[random.IntN(4)])
			for i := 0; i+8 <= len(part); i += 8 {
				binary.LittleEndian.PutUint64(part[i:], random.Uint64())
			}
			parts = append(parts, part)
		}
		want := bytes.Join(parts, nil)
		var got bytes.Buffer
		n, err := new(Conn).writeInSteps(&got, parts)
		require.NoError(t, err)
		require.EqualValues(t, len(want), n)
		require.True(t, bytes.Equal(want, got.Bytes()))
	}
}
