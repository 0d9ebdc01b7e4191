// Package processtest runs the gateway in a process of its own, for tests that kill it, pause
// it or use its command line.
package processtest

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// childVariable is set in the environment of a test binary that has to be the gateway.
const childVariable = "KAFKA_GATEWAY_TEST_CHILD"

// Program is the path of an executable gateway.
type Program string

// Build compiles the gateway into a new directory, under the name kafka-gateway.
func Build(t testing.TB) Program {
	t.Helper()
	path := filepath.Join(t.TempDir(), "kafka-gateway")
	out, err := exec.CommandContext(t.Context(), "go", "build", "-ldflags=-s -w", "-o", path,
		"github.com/iggykafka/gateway/app/kafka-gateway").CombinedOutput()
	require.NoError(t, err, "%s", out)
	return Program(path)
}

// Self returns the test binary, whose TestMain must call ServeIfChild. Unlike Build it needs
// no compiler, and it has the race detector if the test has.
func Self() Program { return Program(os.Args[0]) }

// ServeIfChild calls main and exits if this process was started as Self. The process also exits
// when the test binary that started it does, which closes its standard input.
func ServeIfChild(main func()) {
	if os.Getenv(childVariable) == "" {
		return
	}
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		os.Exit(1)
	}()
	main()
	os.Exit(0)
}

// Environ returns the environment for a gateway's process: that of the test, with an empty
// configuration directory and without the gateway's own variables. Otherwise the process could act on
// the developer's own cluster or data directory.
func Environ(t testing.TB) []string {
	environ := slices.DeleteFunc(os.Environ(), isGatewayVariable)
	return append(environ, "XDG_CONFIG_HOME="+t.TempDir())
}

// isGatewayVariable reports whether NAME=VALUE is meant for the gateway, and not for its tests.
func isGatewayVariable(entry string) bool {
	name, ours := strings.CutPrefix(entry, "KAFKA_GATEWAY_")
	return ours && !strings.HasPrefix(name, "TEST_")
}

// Command returns a command that runs the program. Its standard input stays open and empty.
func (p Program) Command(t testing.TB, args ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.Command(string(p), args...)
	cmd.Env = Environ(t)
	if p == Self() {
		cmd.Env = append(cmd.Env, childVariable+"=1")
	}
	_, err := cmd.StdinPipe()
	require.NoError(t, err)
	return cmd
}
