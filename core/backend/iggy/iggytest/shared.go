package iggytest

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"
)

// shared holds a test binary's shared server of each version.
var shared = map[Version]*sharedServer{V08: {}, V09: {}, V010: {}}

type sharedServer struct {
	once    sync.Once
	process *process
	dir     string
	token   string
	err     error // of its start
}

// Common is a real server that the tests of a package share. Each test uses its own streams.
type Common struct {
	t       testing.TB
	process *process
	token   string
}

// Shared returns the server that all tests of a package share, or skips the test if there is no binary. The server
// runs with NoFsync. The package's TestMain must call Main, which stops the server.
func Shared(t testing.TB) *Common {
	t.Helper()
	return SharedAt(t, DefaultVersion())
}

// SharedAt is Shared for a given version.
func SharedAt(t testing.TB, v Version) *Common {
	t.Helper()
	binary, s := findOrSkip(t, v), shared[v]
	s.once.Do(func() { s.err = s.start(binary, v) })
	if s.err != nil {
		t.Fatal(s.err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the end of the shared iggy-server's output:\n%s", tail(s.process.output))
		}
	})
	return &Common{t: t, process: s.process, token: s.token}
}

func (s *sharedServer) start(binary string, v Version) (err error) {
	s.dir, err = os.MkdirTemp(memoryRoot(), "iggytest")
	if err != nil {
		return err
	}
	if s.process, err = newProcess(binary, s.dir, collect([]Option{At(v), NoFsync()})); err != nil {
		return err
	}
	if err = s.process.start(); err != nil {
		return err
	}
	s.token, err = createToken(s.process.Address(), s.process.options, "shared", time.Minute)
	return err
}

// Address is host:port.
func (c *Common) Address() string { return c.process.Address() }

func (c *Common) settings() options { return c.process.options }

// Stream returns a name for a stream that no other call of Stream returns.
func (c *Common) Stream() string { return UniqueStream(c.t) }

var streams atomic.Int64

// UniqueStream returns a stream name that contains the test's name, and is unique within the test binary.
func UniqueStream(t testing.TB) string {
	name := strings.NewReplacer("/", "-", " ", "-").Replace(t.Name())
	const longest = 200 // Iggy accepts 255 bytes
	return fmt.Sprintf("%s-%d", name[:min(len(name), longest)], streams.Add(1))
}

// Main runs the tests, stops the shared servers, and fails if goroutines have leaked. Call it from TestMain:
//
//	func TestMain(m *testing.M) { iggytest.Main(m) }
func Main(m *testing.M, opts ...goleak.Option) { goleak.VerifyTestMain(thenStop{m}, opts...) }

type thenStop struct{ m *testing.M }

func (t thenStop) Run() int {
	code := t.m.Run()
	for _, s := range shared {
		if err := s.stop(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			code = max(code, 1)
		}
	}
	return code
}

func (s *sharedServer) stop() error {
	if s.process == nil {
		return nil
	}
	defer s.process.port.Release()
	if err := s.process.kill(); err != nil {
		return err
	}
	return os.RemoveAll(s.dir)
}
