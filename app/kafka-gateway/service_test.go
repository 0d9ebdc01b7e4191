//go:build linux

package main

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/test/porttest"
	"github.com/iggykafka/gateway/security/users"
)

// These tests play systemd's part. internal/test/debian runs the package under the real one.

// hangTimeout only keeps a test from hanging.
const hangTimeout = 3 * time.Minute

// service is a process whose standard error counts as the journal, and that has a socket for sd_notify.
type service struct {
	*process
	journal *bufio.Reader
	manager *net.UnixConn
}

func launchService(t *testing.T, prepared *process) service {
	t.Helper()
	read, write, err := os.Pipe()
	require.NoError(t, err)
	t.Cleanup(func() { _ = read.Close() })
	require.NoError(t, read.SetReadDeadline(time.Now().Add(hangTimeout)))
	var stream unix.Stat_t
	require.NoError(t, unix.Fstat(int(write.Fd()), &stream))

	manager, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: fmt.Sprint("@kafka-gateway-test-", stream.Ino), Net: "unixgram"})
	require.NoError(t, err)
	t.Cleanup(func() { _ = manager.Close() })
	require.NoError(t, manager.SetReadDeadline(time.Now().Add(hangTimeout)))

	prepared.Stderr = write
	prepared.Env = append(prepared.Env, fmt.Sprintf("JOURNAL_STREAM=%d:%d", stream.Dev, stream.Ino), "NOTIFY_SOCKET="+manager.LocalAddr().String())
	prepared.begin(t)
	require.NoError(t, write.Close())
	return service{prepared, bufio.NewReader(read), manager}
}

// notification returns the next message to the service manager.
func (s service) notification(t *testing.T) string {
	t.Helper()
	message := make([]byte, 4096)
	n, err := s.manager.Read(message)
	require.NoError(t, err)
	return string(message[:n])
}

// logs returns the next line of the journal that contains a text.
func (s service) logs(t *testing.T, text string) string {
	t.Helper()
	for {
		line, err := s.journal.ReadString('\n')
		require.NoError(t, err, "no line with %q", text)
		if strings.Contains(line, text) {
			return line
		}
	}
}

func TestServiceReportsThatItIsReady(t *testing.T) {
	t.Parallel()
	s := launchService(t, prepare(t, "gateway", "--listen=127.0.0.1:0", "--storage.backend=memory"))
	require.Equal(t, "STATUS=starting", s.notification(t))
	require.Equal(t, "READY=1\nSTATUS=serving clients on "+s.address(t), s.notification(t))
}

func TestStandbyReportsThatItIsReady(t *testing.T) {
	t.Parallel()
	args := inIggy(iggytest.StandIn(t), "--iggy.standby", "--iggy.lease_time=1m")
	launch(t, "gateway", args...).address(t)
	standby := launchService(t, prepare(t, "gateway", args...))
	require.Equal(t, "STATUS=starting", standby.notification(t))
	require.Equal(t, "READY=1\nSTATUS=standby", standby.notification(t))
}

func TestJournalGetsPriorities(t *testing.T) {
	t.Parallel()
	for _, format := range []string{"console", "json"} {
		s := launchService(t, prepare(t, "gateway", "--log.format", format, "--storage.sync=false", "--storage.backend=iggy", "--iggy.address", porttest.Address(t)))
		require.Regexp(t, "^<4>[2{]", s.logs(t, "storage.sync"), "a warning about a key of another backend")
		s.logs(t, "waiting for the Iggy server")
		require.NoError(t, s.Process.Signal(syscall.SIGHUP))
		require.Regexp(t, "^<6>[2{]", s.logs(t, "rereading"))
		require.NoError(t, s.Process.Signal(syscall.SIGTERM))
		require.Regexp(t, "^<3>kafka-gateway: ended by a signal", s.logs(t, "before it was ready"))
	}

	redirected := prepare(t, "gateway", "--node_id=none")
	redirected.Env = append(redirected.Env, "JOURNAL_STREAM=1:1")
	redirected.begin(t)
	require.Equal(t, 1, redirected.end(t))
	require.Regexp(t, "^kafka-gateway: ", redirected.err.String())
}

func TestHangupRereadsFiles(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "users")
	credential := security.NewScramCredential(security.ScramSHA256, []byte("secret"), []byte("salt"), 4096)
	require.NoError(t, os.WriteFile(file, []byte(users.FormatLine("alice", security.ScramSHA256, credential)), 0o600))
	s := launchService(t, prepare(t, "gateway", "--listen=127.0.0.1:0", "--storage.backend=memory", "--protocol=SASL_PLAINTEXT", "--sasl.users_file", file))
	s.address(t)
	for range 3 { // the file has not changed, so only the signal can cause a reload
		require.NoError(t, s.Process.Signal(syscall.SIGHUP))
		s.logs(t, "users file reloaded")
	}
	require.NoError(t, s.Process.Signal(syscall.SIGTERM))
	require.Equal(t, 0, s.end(t))
}

func TestReplicaServiceSurvivesHangup(t *testing.T) {
	t.Parallel()
	source := launch(t, "gateway", "--listen=127.0.0.1:0", "--storage.backend=memory").address(t)
	target := launch(t, "gateway", "--listen=127.0.0.1:0", "--storage.backend=memory").address(t)
	run := prepare(t, "gateway")
	run.Args = []string{run.Path, "migrate", "run", "--offsets=same", "--follow", "--from", source, "--to", target}
	s := launchService(t, run)
	s.logs(t, "copied")
	require.NoError(t, s.Process.Signal(syscall.SIGHUP))
	s.logs(t, "SIGHUP is ignored")
}

func TestClosedTerminalStopsTheGateway(t *testing.T) {
	t.Parallel()
	window, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Skip("no terminals:", err)
	}
	defer window.Close()
	require.NoError(t, unix.IoctlSetPointerInt(int(window.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetInt(int(window.Fd()), unix.TIOCGPTN)
	require.NoError(t, err)
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(t, err)
	defer terminal.Close()

	// A gateway under nohup outlives its terminal, and these tests may run under nohup.
	caught := make(chan os.Signal, 1)
	signal.Notify(caught, syscall.SIGHUP)
	defer signal.Stop(caught)

	p := prepare(t, "gateway", "--listen=127.0.0.1:0", "--storage.backend=memory")
	p.Stdin = terminal
	p.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	s := launchService(t, p)
	s.address(t)
	require.NoError(t, s.Process.Signal(syscall.SIGHUP))
	s.logs(t, "rereading")
	require.NoError(t, window.Close())
	require.Contains(t, s.logs(t, "stopping"), "hangup")
	require.Equal(t, 0, s.end(t))
}
