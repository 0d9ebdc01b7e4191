package sim

import (
	"io"
	"math/rand/v2"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/iggykafka/gateway/core/backend/embedded"
)

// disk has the files of a machine between two power failures. It knows which data is synced.
type disk struct {
	files *vfs.MemFS
	boot  int
	// trap, if set, stops a write.
	trap atomic.Pointer[trap]
	full atomic.Bool
}

type trap struct {
	writes          atomic.Int64
	reached, resume chan struct{}
}

// mount gives a process the disk, until it is killed.
func (d *disk) mount(p *process) func(embedded.Options) embedded.Options {
	files := errorfs.Wrap(d.files, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if t := d.trap.Load(); t != nil && op.Kind.ReadOrWrite() == errorfs.OpIsWrite && !p.killed.Load() && t.writes.Add(-1) == 0 {
			close(t.reached)
			<-t.resume
		}
		if p.killed.Load() {
			return syscall.EIO
		}
		return nil
	}))
	return func(o embedded.Options) embedded.Options {
		o.FS, o.BootID = unlocked{limited{files, d}}, func() string { return strconv.Itoa(d.boot) }
		return o
	}
}

// limited reports the free space of a disk that is full. That of any other is unknown.
type limited struct {
	vfs.FS
	disk *disk
}

func (fs limited) GetDiskUsage(path string) (vfs.DiskUsage, error) {
	const size, free = 1 << 30, 8 << 20
	if fs.disk.full.Load() {
		return vfs.DiskUsage{TotalBytes: size, UsedBytes: size - free, AvailBytes: free}, nil
	}
	return fs.FS.GetDiskUsage(path)
}

// FillDisk leaves the embedded store space for metadata, but not for records, until free is called.
func (g *Gateway) FillDisk() (free func()) {
	g.disk.full.Store(true)
	return func() { g.disk.full.Store(false) }
}

// unlocked has no locks, because the goroutines of a killed process would hold them for a while.
type unlocked struct{ vfs.FS }

func (fs unlocked) Lock(name string) (io.Closer, error) {
	return fs.Create(name, vfs.WriteCategoryUnspecified)
}

// PowerOff is Kill, and loses what the embedded store has not synced. Each such block or
// directory entry survives with a probability in percent.
func (g *Gateway) PowerOff(random *rand.Rand, survival int) {
	g.Kill()
	g.disk = &disk{files: g.disk.files.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: survival, RNG: random}), boot: g.disk.boot + 1}
}

// BeforeWrite calls crash just before the nth next change to the embedded store's files, or after a
// timeout. Such changes take no virtual time, so no other crash falls between two of them.
// The write waits for crash, and may hold a mutex, so crash must not sleep.
func (g *Gateway) BeforeWrite(n int64, timeout time.Duration, crash func()) {
	t := &trap{reached: make(chan struct{}), resume: make(chan struct{})}
	t.writes.Store(n)
	g.disk.trap.Store(t)
	defer close(t.resume)
	defer g.disk.trap.Store(nil)
	select {
	case <-t.reached:
	case <-time.After(timeout):
	}
	crash()
}
