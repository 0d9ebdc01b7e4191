package iggytest

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/prometheus/procfs"
)

const (
	// pauseTimeout is how long all threads of a server may take to stop.
	pauseTimeout = 30 * time.Second
	pausePoll    = time.Millisecond
)

// endWithParent makes the kernel kill a program when the thread that started it ends.
func endWithParent() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
}

// terminate asks the server to shut down gracefully, and resumes it in case it is paused.
func terminate(p *os.Process) error {
	if err := p.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	err := resume(p)
	if errors.Is(err, os.ErrProcessDone) { // it has obeyed already
		return nil
	}
	return err
}

func resume(p *os.Process) error { return p.Signal(syscall.SIGCONT) }

// pause returns when every thread has stopped.
func pause(p *os.Process) error {
	if err := p.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	for end := time.Now().Add(pauseTimeout); time.Now().Before(end); time.Sleep(pausePoll) {
		if stopped(p.Pid) {
			return nil
		}
	}
	return fmt.Errorf("iggytest: process %d does not stop", p.Pid)
}

// stopped reports whether all threads of a process are in state T (stopped). A thread that waits in the kernel and
// has not yet seen the signal does not count as stopped.
func stopped(pid int) bool {
	threads, err := procfs.AllThreads(pid)
	if err != nil || len(threads) == 0 {
		return false
	}
	for _, thread := range threads {
		if stat, err := thread.Stat(); err != nil || stat.State != "T" {
			return false
		}
	}
	return true
}

// memoryRoot returns a directory in memory, or "" if that has little room, as in a container.
func memoryRoot() string {
	const root, needed = "/dev/shm", 4 << 30
	var fs syscall.Statfs_t
	if err := syscall.Statfs(root, &fs); err != nil || fs.Bavail*uint64(fs.Bsize) < needed { // #nosec G115 -- not negative
		return ""
	}
	return root
}
