package node

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"net"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/frame"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const maxReply = 128 << 20

// reply has the number 0, as the response to a login has.
func reply(declared uint32, body string) []byte {
	b := make([]byte, frame.HeaderSize)
	binary.LittleEndian.PutUint32(b[48:], frame.HeaderSize+declared)
	b[60] = 8
	return append(b, body...)
}

// rawSession sends one request with the number 0, and keeps the response.
type rawSession struct {
	session
	response pool.Response
}

func (s *rawSession) Open(c *pool.Conn) (_ string, err error) {
	s.response, err = c.RoundTrip(protocol{}.Ping())
	return "", err
}

// responder returns a function that sends a request to a server that responds with the given
// bytes and closes the connection.
func responder(t testing.TB) func(with []byte) (pool.Response, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	var cfg driver.Config
	cfg.Address, cfg.MaxReplyBytes, cfg.ConnectTimeout = l.Addr().String(), maxReply, time.Hour
	p, err := New(cfg, codec.V09, pool.Options{Log: zap.NewNop(), Metrics: NewMetrics(nil)})
	require.NoError(t, err)
	return func(with []byte) (pool.Response, error) {
		var server sync.WaitGroup
		defer server.Wait()
		server.Go(func() {
			if c, err := l.Accept(); err == nil {
				_, _ = io.CopyN(io.Discard, c, frame.HeaderSize)
				_, _ = c.Write(with)
				_ = c.Close()
			}
		})
		var s rawSession
		err := p.Use(context.Background(), &s, nil)
		return s.response, err
	}
}

func TestBadResponses(t *testing.T) {
	respond := responder(t)
	_, err := respond(reply(maxReply+1, ""))
	require.ErrorIs(t, err, driver.ErrReplyTooLarge)
	_, err = respond(make([]byte, frame.HeaderSize))
	require.ErrorIs(t, err, driver.ErrBadReply)
	_, err = respond(reply(5, "four"))
	require.EqualError(t, err, "the Iggy server closed the connection")
}

func TestResponseToAnotherRequestIsSkipped(t *testing.T) {
	stray := reply(5, "other")
	stray[200] = 1
	response, err := responder(t)(slices.Concat(stray, reply(4, "ours"), reply(5, "again")))
	require.NoError(t, err)
	require.Equal(t, "ours", string(response.Body))
}

// FuzzResponse checks that a declared size claims little memory until the bytes arrive.
func FuzzResponse(f *testing.F) {
	for _, seed := range [][]byte{nil, reply(2, "ok"), reply(maxReply, "short"), reply(maxReply+1, ""), bytes.Repeat([]byte{13}, 300)} {
		f.Add(seed)
	}
	respond := responder(f)
	f.Fuzz(func(t *testing.T, sent []byte) {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		response, _ := respond(sent)
		runtime.ReadMemStats(&after)
		require.True(t, bytes.Contains(sent, response.Body))
		require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(10<<20+8*len(sent)))
	})
}
