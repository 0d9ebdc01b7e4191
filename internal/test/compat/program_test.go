package compat_test

import (
	"bufio"
	"context"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/test/outputtest"
)

// timeout bounds every process and every wait, so that a broken test ends.
const timeout = 5 * time.Minute

// program is a gateway binary, with the environment and input that it gets.
type program struct {
	path  string
	env   []string
	stdin string
}

// current returns the gateway of the working tree.
func current() program {
	return program{path: os.Args[0], env: []string{roleVariable + "=gateway"}}
}

func (p program) withStdin(text string) program {
	p.stdin = text
	return p
}

func (p program) withEnv(variables ...string) program {
	p.env = slices.Concat(p.env, variables)
	return p
}

func (p program) command(t *testing.T, args []string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, p.path, args...)
	// The race detector otherwise sleeps for a second at every exit.
	cmd.Env = append([]string{"GORACE=atexit_sleep_ms=0"}, p.env...)
	cmd.Stdin = strings.NewReader(p.stdin)
	return cmd
}

// result is what a finished command left.
type result struct {
	code           int
	stdout, stderr string
}

// try runs a command that may fail.
func (p program) try(t *testing.T, args ...string) result {
	t.Helper()
	var stdout, stderr strings.Builder
	cmd := p.command(t, args)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); err != nil {
		require.ErrorAs(t, err, new(*exec.ExitError))
	}
	return result{cmd.ProcessState.ExitCode(), stdout.String(), stderr.String()}
}

// run runs a command that must succeed and returns its standard output.
func (p program) run(t *testing.T, args ...string) string {
	t.Helper()
	r := p.try(t, args...)
	require.Zero(t, r.code, "kafka-gateway %s\n%s", strings.Join(args, " "), r.stderr)
	return r.stdout
}

// server is a gateway process.
type server struct {
	cmd   *exec.Cmd
	log   outputtest.Buffer
	ready string // the ready line; empty if the process ended without one
}

// launch starts a gateway on a free port and waits until it is ready or has ended.
func (p program) launch(t *testing.T, args ...string) *server {
	t.Helper()
	s := &server{cmd: p.command(t, append([]string{"--listen=127.0.0.1:0", "--admin.listen="}, args...))}
	s.cmd.Stderr = &s.log
	stdout, err := s.cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, s.cmd.Start())
	t.Cleanup(func() {
		s.kill()
		if t.Failed() {
			t.Logf("gateway log:\n%s", s.log.String())
		}
	})
	if lines := bufio.NewScanner(stdout); lines.Scan() {
		s.ready = lines.Text()
	} else {
		_ = s.cmd.Wait() // the exit code is in ProcessState
	}
	return s
}

// serve starts a gateway that must become ready.
func (p program) serve(t *testing.T, args ...string) *server {
	t.Helper()
	s := p.launch(t, args...)
	require.NotEmpty(t, s.ready, "the gateway did not start")
	return s
}

// address returns the default listener's address, which ends the ready line.
func (s *server) address() string { return s.ready[strings.LastIndex(s.ready, " ")+1:] }

// listener returns a named listener's address from the ready line.
func (s *server) listener(t *testing.T, name string) string {
	t.Helper()
	_, listeners, _ := strings.Cut(s.ready, " on ")
	for listener := range strings.SplitSeq(listeners, ", ") {
		if fields := strings.Fields(listener); len(fields) == 3 && fields[0] == name {
			return fields[2]
		}
	}
	require.FailNow(t, "the ready line has no listener "+name, s.ready)
	return ""
}

// stop shuts the gateway down gracefully.
func (s *server) stop(t *testing.T) {
	t.Helper()
	require.NoError(t, s.cmd.Process.Signal(syscall.SIGTERM))
	require.NoError(t, s.cmd.Wait())
}

// kill ends the gateway at once, if it still runs.
func (s *server) kill() {
	_ = s.cmd.Process.Kill()
	_ = s.cmd.Wait()
}
