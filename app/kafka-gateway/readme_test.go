package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/test/pagetest"
)

func TestReadmeRoundTrip(t *testing.T) {
	t.Parallel()
	quickStart := readmeCommands(t, "Quick start")
	require.Len(t, quickStart, 4)
	t.Run("embedded", func(t *testing.T) {
		roundTrip(t, quickStart[0], []string{"--listen=127.0.0.1:0", "--storage.dir", t.TempDir()}, quickStart[1:])
	})
	t.Run("iggy", func(t *testing.T) {
		commands := readmeCommands(t, "Run with Iggy")
		require.Len(t, commands, 2)
		require.Contains(t, commands[0], " doctor --self-test ")
		roundTrip(t, commands[1], inIggy(iggytest.StandIn(t)), quickStart[1:])
	})
}

// A reader saves the sample as the only file of a program.
func TestReadmeHandlerCompilesAsShown(t *testing.T) {
	t.Parallel()
	_, sample, _ := strings.Cut(pagetest.Read(t, "../../README.md").Section(t, "Extend it"), "```go\n")
	sample, _, _ = strings.Cut(sample, "```")
	require.Contains(t, sample, "handler.Replacement")
	file := filepath.Join(t.TempDir(), "main.go")
	require.NoError(t, os.WriteFile(file, []byte(sample), 0o600))
	// With -export, go list compiles the file, and saves the time of linking it.
	out, err := exec.CommandContext(t.Context(), "go", "list", "-export", file).CombinedOutput() // #nosec G204 -- the test's own file
	require.NoError(t, err, "%s", out)
}

// readmeCommands returns the lines of a README section that run kafka-gateway.
func readmeCommands(t *testing.T, heading string) (commands []string) {
	readme, err := os.ReadFile("../../README.md")
	require.NoError(t, err)
	_, section, found := strings.Cut(string(readme), "\n## "+heading+"\n")
	require.True(t, found, heading)
	section, _, _ = strings.Cut(section, "\n## ")
	for line := range strings.Lines(section) {
		if strings.HasPrefix(line, "    ") && strings.Contains(line, " kafka-gateway") {
			commands = append(commands, line)
		}
	}
	return commands
}

// roundTrip starts a gateway with more flags, and runs the client commands in a shell.
func roundTrip(t *testing.T, start string, flags, commands []string) {
	address := launch(t, "gateway", append(strings.Fields(start)[1:], flags...)...).address(t)
	self, err := os.Executable()
	require.NoError(t, err)
	bin := t.TempDir()
	require.NoError(t, os.Symlink(self, filepath.Join(bin, "kafka-gateway")))
	shell := exec.CommandContext(t.Context(), "sh", "-ec", strings.Join(commands, ""))
	shell.Env = []string{"PATH=" + bin, role + "=gateway", cli.BootstrapVar + "=" + address}
	out, err := shell.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Equal(t, "orders  created\nProduced to partition 0 at offset 0.\nhello\n", string(out))
	require.Contains(t, pagetest.Read(t, "../../README.md").Blocks(), "    "+strings.ReplaceAll(strings.TrimSpace(string(out)), "\n", "\n    ")+"\n")
}
