//go:build clients

package kcat

import (
	"bufio"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/clienttest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/outputtest"
)

func TestReadmeQuickStart(t *testing.T) {
	roundTrip(t, "Quick start", "--storage.dir", t.TempDir())
}

func TestReadmeWithIggy(t *testing.T) {
	iggy := iggytest.Real(t, iggytest.NoFsync())
	roundTrip(t, "Run with Iggy", "--iggy.address", iggy.Address(), "--iggy.password", iggytest.Password)
}

// roundTrip runs the first three commands of a README section: start the gateway, produce
// and consume. The gateway gets a free port and the given flags.
func roundTrip(t *testing.T, heading string, flags ...string) {
	clienttest.NeedCommand(t, "kcat")
	readme, err := os.ReadFile("../../README.md")
	require.NoError(t, err)
	_, section, found := strings.Cut(string(readme), "\n## "+heading+"\n")
	require.True(t, found)
	var commands []string
	for line := range strings.Lines(section) {
		if command, indented := strings.CutPrefix(line, "    "); indented {
			commands = append(commands, command)
		}
	}
	require.GreaterOrEqual(t, len(commands), 3)

	start := append(strings.Fields(commands[0]), "--listen", "127.0.0.1:0", "--admin.listen=")
	gateway := exec.Command(start[0], append(start[1:], flags...)...)
	var log outputtest.Buffer
	gateway.Dir, gateway.Stderr = "../..", &log
	gateway.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // "go run" is the gateway's parent
	out, err := gateway.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, gateway.Start())
	defer func() {
		require.NoError(t, syscall.Kill(-gateway.Process.Pid, syscall.SIGTERM))
		_ = gateway.Wait()
	}()
	ready, err := bufio.NewReader(out).ReadString('\n')
	require.NoError(t, err, log.String())
	addr := strings.TrimSpace(strings.TrimPrefix(ready, "kafka-gateway is ready on "))

	var consumed []byte
	for _, command := range commands[1:3] {
		consumed, err = exec.CommandContext(t.Context(), "sh", "-c", strings.ReplaceAll(command, "127.0.0.1:9092", addr)).Output()
		require.NoError(t, err, command)
	}
	require.Equal(t, "hello\n", string(consumed))
}
