package iggytest

import (
	"cmp"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"testing"

	"github.com/iggykafka/gateway/internal/test/porttest"
)

// Absent is the message with which a test is skipped if it needs the real server 0.8, and there is none.
const Absent = "no iggy-server on PATH or in IGGY_SERVER"

// maxOutput is how much of a server's output a failed test shows, in bytes.
const maxOutput = 32 << 10

// Process is a real server that runs as a child process. Its methods fail the test on an error.
type Process struct {
	t testing.TB
	*process
}

var _ Server = (*Process)(nil)

// Real starts a real server with an empty data directory, or skips the test if there is no binary. By default, server
// 0.8 saves and syncs every message before it responds (see Lossy and NoFsync).
func Real(t testing.TB, opts ...Option) *Process {
	t.Helper()
	o := collect(opts)
	binary, logs := findOrSkip(t, o.version), t.TempDir()
	o.env = append(o.env, o.clockEnvironment(t, binary)...)
	dir := logs
	if o.smallDisk {
		dir = mountSmallDisk(t)
	} else if o.noFsync && o.version != V08 { // the gateway probes 0.8 by its count of bytes written, which lacks those to memory
		dir = memoryDir(t)
	}
	p, err := newProcess(binary, dir, o)
	if err != nil {
		t.Fatal(err)
	}
	p.output = filepath.Join(logs, filepath.Base(p.output))
	t.Cleanup(p.port.Release)
	real := &Process{t: t, process: p}
	t.Cleanup(real.finish)
	real.Start()
	return real
}

// memoryDir is t.TempDir for a directory in memory, if the system has room there. Servers 0.9 and 0.10 sync many files
// for each new partition, which on a busy disk takes most of a test's time. A benchmark gets the disk.
func memoryDir(t testing.TB) string {
	t.Helper()
	if _, measures := t.(*testing.B); measures {
		return t.TempDir()
	}
	dir, err := os.MkdirTemp(memoryRoot(), "iggytest")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// findOrSkip returns the path of a version's iggy-server.
func findOrSkip(t testing.TB, v Version) string {
	t.Helper()
	var name, absent string
	switch v {
	case V08:
		name, absent = cmp.Or(os.Getenv("IGGY_SERVER"), "iggy-server"), Absent
	case V09Prerelease:
		name, absent = os.Getenv("IGGY_SERVER_0_9_PRERELEASE"), "no iggy-server in IGGY_SERVER_0_9_PRERELEASE"
	case V09:
		name, absent = os.Getenv("IGGY_SERVER_0_9"), "no iggy-server in IGGY_SERVER_0_9"
	case V010:
		name, absent = os.Getenv("IGGY_SERVER_0_10"), "no iggy-server in IGGY_SERVER_0_10"
	}
	path := find(name)
	if path == "" {
		t.Skip(absent)
	}
	return path
}

// find returns the absolute path of a program, or "" if it is not found or the system is not Linux.
func find(name string) string {
	if runtime.GOOS != "linux" {
		return ""
	}
	path, err := exec.LookPath(name)
	if err != nil {
		return ""
	}
	path, err = filepath.Abs(path)
	if err != nil {
		return ""
	}
	return path
}

// newProcess prepares a server that keeps its data in dir. It does not start it.
func newProcess(binary, dir string, o options) (*process, error) {
	data := filepath.Join(dir, "data")
	if err := os.Mkdir(data, 0o700); err != nil {
		return nil, err
	}
	port, err := porttest.Reserve()
	if err != nil {
		return nil, err
	}
	return &process{binary: binary, data: data, output: filepath.Join(dir, "iggy-server.log"), options: o, port: port}, nil
}

// finish kills the server at the end of a test, and shows its output if the test has failed.
func (p *Process) finish() {
	p.t.Helper()
	if err := p.kill(); err != nil {
		p.t.Error(err)
	}
	if p.t.Failed() {
		p.t.Logf("the end of iggy-server's output:\n%s", tail(p.output))
	}
}

// colours matches the terminal escape sequences in the output of iggy-server.
var colours = regexp.MustCompile(`\x1b\[[0-9;]*m`)

// tail returns the last maxOutput bytes of a file, without colours.
func tail(name string) []byte {
	all, err := os.ReadFile(name)
	if err != nil {
		return []byte(err.Error())
	}
	return colours.ReplaceAll(all[max(0, len(all)-maxOutput):], nil)
}

// Data returns the server's data directory. A test may read and change it while the server is not running.
func (p *Process) Data() string { return p.data }

// Pid returns the server's process ID, or 0 while it is not running.
func (p *Process) Pid() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.run == nil {
		return 0
	}
	return p.run.process.Pid
}

// Kill implements Server. It fails the test if the server has already exited, unless its disk is full, which
// ends servers 0.9 and 0.10.
func (p *Process) Kill() {
	p.t.Helper()
	_, err := os.Stat(p.filler())
	diskFull := err == nil
	err = p.kill()
	if diskFull && errors.Is(err, os.ErrProcessDone) {
		p.t.Log(err)
		return
	}
	p.must(err)
}

func (p *Process) Stop()   { p.t.Helper(); p.must(p.stop()) }
func (p *Process) Start()  { p.t.Helper(); p.must(p.start()) }
func (p *Process) Pause()  { p.t.Helper(); p.must(p.pause()) }
func (p *Process) Resume() { p.t.Helper(); p.must(p.resume()) }

func (p *Process) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}
