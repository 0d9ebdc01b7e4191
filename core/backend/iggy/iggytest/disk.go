package iggytest

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
)

// DiskServer is a Server whose disk a test can fill. Both servers implement it; the
// real one needs the option SmallDisk.
type DiskServer interface {
	Server
	// FillDisk leaves no free page. A write succeeds only if it fits in the last page
	// of its file.
	FillDisk()
	// FreeDisk undoes FillDisk.
	FreeDisk()
}

var (
	_ DiskServer = (*Process)(nil)
	_ DiskServer = (*Standin)(nil)
)

// SmallDisk puts the data of a real server on a tmpfs of 32 MiB in a private mount
// namespace. The test is skipped where the system does not allow that.
func SmallDisk() Option {
	return func(o *options) { o.smallDisk = true }
}

// mountSmallDisk returns a directory on a new tmpfs. The mount exists only in the
// namespace of a child process, and is reached through that process's root. The child
// exits when its input is closed, so the mount cannot outlive the test binary.
func mountSmallDisk(t testing.TB) string {
	t.Helper()
	dir := t.TempDir()
	cmd := exec.Command("unshare", "--map-root-user", "--mount", "--propagation", "private",
		"sh", "-c", `mount -t tmpfs -o size=32m none "$0" && echo && exec cat`, dir)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	input, inputErr := cmd.StdinPipe()
	output, outputErr := cmd.StdoutPipe()
	if err := errors.Join(inputErr, outputErr, cmd.Start()); err != nil {
		t.Skipf("cannot create a private mount namespace: %v", err)
	}
	if _, err := bufio.NewReader(output).ReadByte(); err != nil {
		err = cmd.Wait()
		t.Skipf("cannot mount a tmpfs in a private mount namespace: %v: %s", err, &stderr)
	}
	t.Cleanup(func() {
		if err := errors.Join(input.Close(), cmd.Wait()); err != nil {
			t.Error(err)
		}
	})
	return fmt.Sprintf("/proc/%d/root%s", cmd.Process.Pid, dir)
}

// FillDisk implements DiskServer.
func (p *Process) FillDisk() {
	p.t.Helper()
	if !p.options.smallDisk {
		p.t.Fatal("iggytest: FillDisk needs the option SmallDisk")
	}
	file, err := os.OpenFile(p.filler(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	p.must(err)
	for block := make([]byte, 1<<20); err == nil; {
		_, err = file.Write(block)
	}
	p.must(file.Close())
	if !errors.Is(err, syscall.ENOSPC) {
		p.must(err)
	}
}

// FreeDisk implements DiskServer.
func (p *Process) FreeDisk() { p.t.Helper(); p.must(os.Remove(p.filler())) }

func (p *Process) filler() string { return filepath.Join(filepath.Dir(p.data), "filler") }
