package slowlink

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"io"
	"net"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/internal/test/ssltest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// All times in this file are those of synctest's fake clock.

const requestTimeout = 10 * time.Second

func frameOf(size uint32) []byte {
	frame := make([]byte, size)
	binary.BigEndian.PutUint32(frame, size-4)
	return frame
}

// slowEnd is the broker's end of a link of 1 Mbit/s.
type slowEnd struct{ net.Conn }

// receive reads a request.
func (s slowEnd) receive(size int) {
	for ; size > 0; size -= 12_500 {
		time.Sleep(100 * time.Millisecond)
		_, _ = io.CopyN(io.Discard, s, 12_500)
	}
}

func (s slowEnd) send(data []byte) {
	for ; len(data) > 0; data = data[12_500:] {
		time.Sleep(100 * time.Millisecond)
		_, _ = s.Write(data[:12_500])
	}
}

// overLink runs a broker and a client, without and with TLS.
func overLink(t *testing.T, broker func(slowEnd), client func(*testing.T, net.Conn)) {
	for _, encrypted := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			near, far := net.Pipe()
			pipe := far
			if encrypted {
				ca := ssltest.NewAuthority(t)
				server := tls.Server(far, &tls.Config{Certificates: []tls.Certificate{ca.Issue(t, ssltest.Server()).Pair(t)}})
				secured := tls.Client(near, &tls.Config{RootCAs: ca.Pool(), ServerName: "localhost"})
				go func() { _ = server.Handshake() }()
				require.NoError(t, secured.Handshake())
				near, far = secured, server
			}
			go broker(slowEnd{far})
			client(t, Wrap(near))
			require.NoError(t, pipe.Close())
			time.Sleep(time.Hour) // the broker ends
		})
	}
}

// These two set deadlines as franz-go does.
func writeRequest(conn net.Conn, size uint32) error {
	_ = conn.SetWriteDeadline(time.Now().Add(requestTimeout))
	_, err := conn.Write(frameOf(size))
	return err
}

func readResponse(conn net.Conn, size int64) error {
	_ = conn.SetReadDeadline(time.Now().Add(requestTimeout))
	_, err := io.CopyN(io.Discard, conn, size)
	return err
}

func TestSlowTransfersOutlastTheirDeadlines(t *testing.T) {
	overLink(t, func(b slowEnd) {
		for range 2 {
			b.receive(3e6)
			b.send(frameOf(3e6))
		}
	}, func(t *testing.T, conn net.Conn) {
		for range 2 { // the second upload has a measured rate
			require.NoError(t, writeRequest(conn, 3e6))
			require.NoError(t, readResponse(conn, 3e6))
		}
	})
}

func TestBuffersMayHoldSeveralRequests(t *testing.T) {
	overLink(t, func(b slowEnd) {
		_, _ = io.CopyN(io.Discard, b, 3e6)
		for range 3 {
			time.Sleep(4 * requestTimeout)
			_, _ = b.Write(frameOf(8))
		}
	}, func(t *testing.T, conn net.Conn) {
		for range 3 {
			require.NoError(t, writeRequest(conn, 1e6))
		}
		for range 3 {
			require.NoError(t, readResponse(conn, 8))
		}
	})
}

func TestSilenceOnAFastLinkTimesOut(t *testing.T) {
	overLink(t, func(b slowEnd) {
		for _, silence := range []time.Duration{0, requestTimeout + time.Second} {
			_, _ = io.CopyN(io.Discard, b, 3e6)
			time.Sleep(silence)
			_, _ = b.Write(frameOf(8))
		}
	}, func(t *testing.T, conn net.Conn) {
		for _, want := range []error{nil, os.ErrDeadlineExceeded} {
			require.NoError(t, writeRequest(conn, 3e6))
			require.ErrorIs(t, readResponse(conn, 8), want)
		}
		require.NoError(t, conn.Close(), "nothing reads a closing alert")
	})
}

func TestSilenceWithinAResponseTimesOut(t *testing.T) {
	overLink(t, func(b slowEnd) {
		response := frameOf(1e6)
		b.send(response[:5e5])
		time.Sleep(requestTimeout)
		b.send(response[5e5:])
	}, func(t *testing.T, conn net.Conn) {
		require.ErrorIs(t, readResponse(conn, 1e6), os.ErrDeadlineExceeded)
	})
}

func TestSlowTransfersCanBeInterrupted(t *testing.T) {
	overLink(t, func(b slowEnd) {
		go b.receive(1e6)
		b.send(frameOf(1e6))
	}, func(t *testing.T, conn net.Conn) {
		time.AfterFunc(time.Second, func() { _ = conn.SetDeadline(time.Now()) })
		written := make(chan error)
		go func() { written <- writeRequest(conn, 1e6) }()
		require.ErrorIs(t, readResponse(conn, 1e6), os.ErrDeadlineExceeded)
		require.ErrorIs(t, <-written, os.ErrDeadlineExceeded)
	})
}

func TestOnlyADownloadExtendsTheTimeout(t *testing.T) {
	overLink(t, func(b slowEnd) {
		b.send(frameOf(1e6))
		for range 20 {
			b.send(frameOf(12_500))
		}
	}, func(t *testing.T, conn net.Conn) {
		var downloads DownloadTracker
		conn = downloads.Watch(conn)
		ctx, cancel := downloads.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.NoError(t, readResponse(conn, 1e6))
		require.NoError(t, ctx.Err())
		require.NoError(t, readResponse(conn, 20*12_500))
		require.ErrorIs(t, context.Cause(ctx), context.DeadlineExceeded)
	})
}

func TestFramesAreSplitWhereverReadsEnd(t *testing.T) {
	t.Parallel()
	stream := []byte("\x00\x00\x00\x02ab\x00\x00\x00\x00\x00\x00\x00\x05cdefg\x00\x00\x00\x01h\x00\x00")
	for size := 1; size <= len(stream); size++ {
		var frames []string
		s := FrameSplitter{Keep: 3, Handle: func(frame []byte) { frames = append(frames, string(frame)) }}
		for part := range slices.Chunk(stream, size) {
			s.Feed(part)
		}
		require.Equal(t, []string{"ab", "", "cde", "h"}, frames, size)
	}
}
