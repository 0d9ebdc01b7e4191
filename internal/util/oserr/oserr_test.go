package oserr_test

import (
	"net"
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/internal/util/oserr"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestTakenPort(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer taken.Close()
	_, err = net.Listen("tcp", taken.Addr().String())
	require.True(t, oserr.Is(err, syscall.EADDRINUSE), err)
	require.False(t, oserr.Is(err, syscall.EPIPE), err)
}

func TestClosedPipe(t *testing.T) {
	reader, writer, err := os.Pipe()
	require.NoError(t, err)
	defer writer.Close()
	require.NoError(t, reader.Close())
	_, err = writer.WriteString("record")
	require.True(t, oserr.Is(err, syscall.EPIPE), err)
}

func TestPermittedPort(t *testing.T) {
	require.Contains(t, oserr.PermittedPort("linux"), "above 1023")
	require.Regexp(t, "^another port.*Hyper-V", oserr.PermittedPort("windows"))
}
