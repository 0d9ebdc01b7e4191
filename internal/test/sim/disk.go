package sim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/internal/test/simdisk"
)

// disk has the files of a machine between two power failures. It knows which data is synced.
type disk struct {
	files *simdisk.Disk
	boot  int
	// trap, if set, stops a write.
	trap atomic.Pointer[trap]
	full atomic.Bool
	// noSharedLog fails the writes to the shared write-ahead log.
	noSharedLog atomic.Bool
	// fault, if set, may delay or fail each operation of a process.
	fault atomic.Pointer[func(*process, errorfs.Op) error]
}

type trap struct {
	writes          atomic.Int64
	reached, resume chan struct{}
}

// mount gives a process the disk, until it is killed.
func (d *disk) mount(p *process) func(embedded.Options) embedded.Options {
	var files *simdisk.FS
	files = d.files.Attach(func(op errorfs.Op) (err error) {
		if t := d.trap.Load(); t != nil && op.Kind.ReadOrWrite() == errorfs.OpIsWrite && !p.killed.Load() && t.writes.Add(-1) == 0 {
			close(t.reached)
			<-t.resume
		}
		if fault := d.fault.Load(); fault != nil && !p.killed.Load() {
			err = (*fault)(p, op)
		}
		if d.noSharedLog.Load() && op.Kind == errorfs.OpFileWrite && strings.Contains(op.Path, "/topics/wal/") {
			err = syscall.EFBIG
		}
		if p.killed.Load() {
			files.Kill()
		}
		return err
	})
	return func(o embedded.Options) embedded.Options {
		o.FS, o.BootID = limited{files, d}, func() string { return strconv.Itoa(d.boot) }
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

// PowerOff is Kill, and loses what the embedded store has not synced. Each such page or
// directory entry survives with a probability in percent.
func (g *Gateway) PowerOff(random *rand.Rand, survival int) {
	g.DetachVolume(random, survival)
	g.disk.boot++
}

// DetachVolume is PowerOff for a machine that keeps running, and so keeps its boot ID.
func (g *Gateway) DetachVolume(random *rand.Rand, survival int) {
	g.Kill()
	g.disk = &disk{files: g.disk.files.AfterPowerFailure(random, survival), boot: g.disk.boot}
}

// HideSegments is Kill, and takes away the files of a partition's first n segments with records. It returns
// how many there were. bringBack is Kill too, and returns them unless their topic is gone.
func (g *Gateway) HideSegments(p backend.Partition, n int) (hidden int, bringBack func()) {
	g.Kill()
	files, dir := g.disk.files.Attach(func(errorfs.Op) error { return nil }), path.Join(g.Config.Storage.Dir, "topics", p.Topic.String())
	names, _ := files.List(dir) // there is none before the first record
	names = slices.DeleteFunc(names, func(name string) bool {
		info, err := files.Stat(path.Join(dir, name))
		return err != nil || info.Size() == 0 || !strings.HasPrefix(name, fmt.Sprint(p.Index, "-")) || path.Ext(name) != ".log"
	})
	slices.Sort(names)
	names = names[:min(n, len(names))]
	g.renameAll(dir, names, "", hiddenSuffix)
	return len(names), func() {
		g.Kill()
		g.renameAll(dir, names, hiddenSuffix, "")
	}
}

const hiddenSuffix = ".hidden"

// renameAll durably changes the suffix of those of some files that exist.
func (g *Gateway) renameAll(dir string, names []string, from, to string) {
	files := g.disk.files.Attach(func(errorfs.Op) error { return nil })
	for _, name := range names {
		_ = files.Rename(path.Join(dir, name+from), path.Join(dir, name+to))
	}
	if d, err := files.OpenDir(dir); err == nil {
		_ = errors.Join(d.Sync(), d.Close())
	}
}

// Unmount leaves the next processes an empty disk, until mount is called.
func (g *Gateway) Unmount() (mount func()) {
	volume := g.disk
	g.disk = &disk{files: simdisk.New(0), boot: volume.boot}
	return func() { g.disk = volume }
}

func (d *disk) inject(fault func(*process, errorfs.Op) error) (heal func()) {
	d.fault.Store(&fault)
	return func() { d.fault.Store(nil) }
}

func isSync(op errorfs.Op) bool {
	return op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData
}

// FailSyncs fails the syncs of the paths that contain a text. Their pages stay readable, but no
// later sync writes them. failed is closed at the first failure.
func (g *Gateway) FailSyncs(path string) (failed <-chan struct{}, heal func()) {
	first := make(chan struct{})
	notify := sync.OnceFunc(func() { close(first) })
	return first, g.disk.inject(func(_ *process, op errorfs.Op) error {
		if !isSync(op) || !strings.Contains(op.Path, path) {
			return nil
		}
		notify()
		return syscall.EIO
	})
}

// BreakSharedLog makes every append sync its own segment, as a large one does. Other faults can be added.
func (g *Gateway) BreakSharedLog() (heal func()) {
	d := g.disk
	d.noSharedLog.Store(true)
	return func() { d.noSharedLog.Store(false) }
}

// FailSegments fails one kind of operation on the files in the topics' directories.
func (g *Gateway) FailSegments(kind errorfs.OpKind, err error) (heal func()) {
	return g.disk.inject(func(_ *process, op errorfs.Op) error {
		if op.Kind == kind && strings.Contains(op.Path, "/topics/") {
			return err
		}
		return nil
	})
}

// DelaySyncs makes each sync take a time, or last until heal is called. It spares the metadata
// store, and must not meet a roll, a compaction or a shutdown, because their mutexes would stop the clock.
func (g *Gateway) DelaySyncs(delay time.Duration) (heal func()) {
	healed := make(chan struct{})
	end := g.disk.inject(func(p *process, op errorfs.Op) error {
		if op.Kind == errorfs.OpFileSyncData && !strings.Contains(op.Path, "/meta") {
			select {
			case <-time.After(delay):
			case <-healed:
			case <-p.dead.Done():
			}
		}
		return nil
	})
	return func() { end(); close(healed) }
}

// ShutDownFileSystem fails every operation until DetachVolume or PowerOff, as XFS does once it
// cannot write its journal.
func (g *Gateway) ShutDownFileSystem() {
	g.disk.inject(func(_ *process, op errorfs.Op) error {
		if strings.HasSuffix(op.Path, ".sst") && op.Kind.ReadOrWrite() == errorfs.OpIsRead {
			return nil // Pebble may retry this without a pause, which would stop the clock
		}
		return syscall.EIO
	})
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
