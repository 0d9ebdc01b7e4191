package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/test/porttest"
)

// localServer is a process that bench has started, with a directory and a loopback port of its own.
type localServer struct {
	*target
	cmd    *exec.Cmd
	dir    string
	port   *porttest.Port
	admin  *porttest.Port // of a gateway; nil: none
	exited chan struct{}
	log    io.Writer // gets a copy of the output, unless it is nil
	// detached keeps run from waiting for the server.
	detached bool
}

func newLocalServer(name, binary string) (*localServer, error) {
	path, err := exec.LookPath(binary)
	if err == nil {
		path, err = filepath.Abs(path)
	}
	if err != nil {
		return nil, err
	}
	s := &localServer{cmd: exec.Command(path)}
	if s.port, err = porttest.Reserve(); err != nil {
		return nil, err
	}
	if s.dir, err = os.MkdirTemp("", "bench-"); err != nil {
		s.port.Release()
		return nil, err
	}
	s.target = &target{name: name, addr: s.port.Address, shown: binary, local: true}
	// In a group of its own it survives Ctrl-C, until bench has finished with it.
	s.cmd.Dir, s.cmd.SysProcAttr = s.dir, &syscall.SysProcAttr{Setpgid: true}
	return s, nil
}

// run starts the process and waits until ready succeeds. After an error, the server is stopped.
func (s *localServer) run(ctx context.Context, ready func() error) error {
	var output tailBuffer
	s.cmd.Stdout = io.MultiWriter(&output, cmp.Or(s.log, io.Discard))
	s.cmd.Stderr = s.cmd.Stdout
	if s.detached {
		ready = func() error { return nil }
	}
	err := s.cmd.Start()
	if err == nil {
		s.pid, s.exited = s.cmd.Process.Pid, make(chan struct{})
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		go func() {
			defer close(s.exited)
			defer cancel()
			_ = s.cmd.Wait()
		}()
		for err = ready(); err != nil && wait(ctx, 20*time.Millisecond); {
			err = ready()
		}
	}
	if err != nil {
		s.stop()
		return fmt.Errorf("start %s: %w\n%s", s.shown, err, output)
	}
	return nil
}

// stop kills the process and deletes its data.
func (s *localServer) stop() {
	if s.exited != nil {
		_ = s.cmd.Process.Kill()
		<-s.exited
	}
	s.port.Release()
	if s.admin != nil {
		s.admin.Release()
	}
	_ = os.RemoveAll(s.dir)
}

// tailBuffer keeps the end of what is written to it.
type tailBuffer []byte

func (b *tailBuffer) Write(p []byte) (int, error) {
	const kept = 2 << 10
	*b = append(*b, p...)
	*b = (*b)[max(0, len(*b)-kept):]
	return len(p), nil
}

// The credentials of Iggy's root user. The fake server of the tests has the same.
const iggyUser, iggyPassword = "iggy", "iggy-secret"

// startIggy starts a server with one shard that writes each send before it acknowledges it.
func startIggy(ctx context.Context, binary string) (*localServer, error) {
	s, err := newLocalServer("Iggy", binary)
	if err != nil {
		return nil, err
	}
	version, err := exec.CommandContext(ctx, s.cmd.Path, "--version").Output()
	if err != nil {
		s.stop()
		return nil, fmt.Errorf("%s --version: %w", binary, err)
	}
	system := []string{"PATH=" + s.dir, "LOGGING_FILE_ENABLED=false", "SHARDING_CPU_ALLOCATION=1"}
	prefix := "IGGY_"
	if bytes.Contains(version, []byte(" 0.8.")) {
		prefix = "IGGY_SYSTEM_"
		system = append(system, "PARTITION_MESSAGES_REQUIRED_TO_SAVE=1")
	} else {
		system = append(system, "SHARDING_PIN_CORES=false")
	}
	s.cmd.Env = []string{
		"IGGY_ROOT_USERNAME=" + iggyUser, "IGGY_ROOT_PASSWORD=" + iggyPassword, "IGGY_TCP_ADDRESS=" + s.addr,
		"IGGY_HTTP_ENABLED=false", "IGGY_QUIC_ENABLED=false", "IGGY_WEBSOCKET_ENABLED=false",
		"IGGY_PERSONAL_ACCESS_TOKEN_CLEANER_ENABLED=false", // that of Iggy 0.9 panics at the first expired token
	}
	for _, setting := range system {
		s.cmd.Env = append(s.cmd.Env, prefix+setting)
	}
	s.shown = strings.TrimSpace(string(version))
	return s, s.run(ctx, func() error { return pingIggy(s.addr) })
}

// internalStream returns the name of the stream with the journal of the gateways on a stream.
func internalStream(stream string) string { return stream + "-internal" }

// runGateway is run for a gateway on Iggy.
func (s *localServer) runGateway(ctx context.Context, iggy, stream string) error {
	return s.runWithStorage(ctx, "--storage.backend", "iggy", "--iggy.address", iggy, "--iggy.username", iggyUser, "--iggy.password", iggyPassword,
		"--iggy.stream", stream, "--iggy.internal_stream", internalStream(stream))
}

// runWithStorage is run for a gateway, without fsync as in Kafka's defaults. The flags that its command already has take precedence.
func (s *localServer) runWithStorage(ctx context.Context, storageFlags ...string) error {
	common := []string{"--listen", s.addr, "--admin.listen", "", "--groups.initial_rebalance_delay", "0s", "--storage.sync=false", "--iggy.durability=write"}
	s.cmd.Args = slices.Insert(s.cmd.Args, 1, append(common, storageFlags...)...)
	return s.run(ctx, func() error { return s.ping(ctx) })
}

func (s *localServer) ping(ctx context.Context) error {
	c, err := s.dial(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.Call(kmsg.NewPtrApiVersionsRequest())
	return err
}
