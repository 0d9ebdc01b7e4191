package server

import (
	"io"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/guard"
	"github.com/iggykafka/gateway/internal/filerange"
)

// rangeSocket returns a socket, its client, and a range that exceeds their buffers.
func rangeSocket(t *testing.T) (*socket, net.Conn, *filerange.Range) {
	const size = 32 << 20
	file, err := os.Create(filepath.Join(t.TempDir(), "sparse"))
	require.NoError(t, err)
	defer file.Close()
	require.NoError(t, file.Truncate(size))
	r, err := filerange.New(file.Fd(), 0, size, func(failure error) { require.NoError(t, failure, "not the file's error") })
	require.NoError(t, err)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	client, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	nc, err := l.Accept()
	require.NoError(t, err)
	t.Cleanup(func() {
		r.Close()
		client.Close()
		nc.Close()
	})
	return &socket{Conn: nc}, client, r
}

func TestRangeProgressExtendsTheDeadline(t *testing.T) {
	t.Parallel()
	s, client, r := rangeSocket(t)
	deadline := time.Now().Add(time.Hour)
	lease := guard.NewBudget(1<<20, 0, time.Hour).Lease()
	s.finishByExtended(deadline, newProgress(24*time.Hour, r.Size(), &lease))
	// A deadline from an earlier response interrupts the first attempt.
	s.writeArmed = past
	require.NoError(t, s.Conn.SetWriteDeadline(past))
	written := make(chan error)
	go func() { written <- s.writeRange(r) }()
	_, err := io.CopyN(io.Discard, client, int64(r.Size()))
	require.NoError(t, err)
	require.NoError(t, <-written)
	require.WithinDuration(t, deadline.Add(time.Duration(r.Size())*time.Second/minTransferRate), s.writeBy, time.Millisecond)
}

func TestUnreadRangeTimesOut(t *testing.T) {
	t.Parallel()
	s, _, r := rangeSocket(t)
	s.finishBy(time.Now().Add(20 * time.Millisecond))
	require.ErrorIs(t, s.writeRange(r), os.ErrDeadlineExceeded)
	require.True(t, s.writeTimedOut.Load())
}

func TestRangeToAClosedConnection(t *testing.T) {
	t.Parallel()
	s, client, r := rangeSocket(t)
	require.NoError(t, client.Close())
	s.finishBy(time.Now().Add(time.Hour))
	require.Error(t, s.writeRange(r))
}
