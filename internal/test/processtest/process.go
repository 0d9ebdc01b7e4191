package processtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	// ReadyLine begins the line that a gateway prints when it serves clients.
	ReadyLine = "kafka-gateway is ready on "
	// timeout only keeps a test from hanging.
	timeout = 2 * time.Minute
	// maxLogged is how much of the output a failed test shows.
	maxLogged = 32 << 10
)

// Process is a gateway that can be stopped and started again with the same arguments.
type Process struct {
	// Args are the arguments of the next Start.
	Args []string

	t       testing.TB
	program Program
	output  string // the file with the standard output and the log of all runs

	// These belong to the latest run.
	cmd    *exec.Cmd
	from   int // where its output begins
	exited chan struct{}
	err    error // valid once exited is closed
}

// Start starts a gateway and does not wait for it. It is killed when the test ends.
func (p Program) Start(t testing.TB, args ...string) *Process {
	t.Helper()
	process := &Process{Args: args, t: t, program: p, output: filepath.Join(t.TempDir(), "gateway.log")}
	process.Start()
	t.Cleanup(func() {
		process.Kill()
		if t.Failed() {
			output := process.Output()
			t.Logf("output of the gateway with process id %d:\n%s", process.cmd.Process.Pid, output[max(0, len(output)-maxLogged):])
		}
	})
	return process
}

// Start starts the gateway again after it has exited, and does not wait for it.
func (p *Process) Start() {
	p.t.Helper()
	output, err := os.OpenFile(p.output, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	require.NoError(p.t, err)
	defer output.Close()
	cmd, exited := p.program.Command(p.t, p.Args...), make(chan struct{})
	cmd.Stdout, cmd.Stderr, p.from = output, output, len(p.Output())
	require.NoError(p.t, cmd.Start())
	p.cmd, p.exited = cmd, exited
	go func() {
		defer close(exited)
		p.err = cmd.Wait()
	}()
}

// Output returns the standard output and the log of all runs.
func (p *Process) Output() string {
	p.t.Helper()
	b, err := os.ReadFile(p.output)
	require.NoError(p.t, err)
	return string(b)
}

// AwaitReady waits for the ready line of the latest run.
func (p *Process) AwaitReady() {
	p.t.Helper()
	for deadline := time.After(timeout); !strings.Contains(p.Output()[p.from:], ReadyLine); {
		select {
		case <-p.exited:
			p.t.Fatalf("the gateway exited before it was ready: %v", p.err)
		case <-deadline:
			p.t.Fatal("timed out waiting for the gateway's ready line")
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// Running reports whether the latest run has not exited yet.
func (p *Process) Running() bool {
	select {
	case <-p.exited:
		return false
	default:
		return true
	}
}

// Wait waits until the gateway exits. It returns nil for exit code 0.
func (p *Process) Wait() error {
	<-p.exited
	return p.err
}

// Kill is kill -9. It returns when the process is gone, and does nothing if it has exited.
func (p *Process) Kill() {
	_ = p.cmd.Process.Kill()
	_ = p.Wait()
}

// Terminate sends SIGTERM and expects exit code 0.
func (p *Process) Terminate() {
	p.t.Helper()
	p.Signal(syscall.SIGTERM)
	require.NoError(p.t, p.Wait())
}

// Signal sends a signal to the running gateway.
func (p *Process) Signal(s os.Signal) {
	p.t.Helper()
	require.NoError(p.t, p.cmd.Process.Signal(s))
}
