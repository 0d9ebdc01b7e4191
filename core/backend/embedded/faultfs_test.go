package embedded_test

import (
	"strings"
	"sync"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// writeFS lets a function decide how many bytes of each write reach a file.
type writeFS struct {
	vfs.FS
	limit func(name string, size int) (int, error)
}

func (fs writeFS) wrap(name string, f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return writeFile{f, func(size int) (int, error) { return fs.limit(name, size) }}, nil
}

func (fs writeFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.FS.Create(name, c)
	return fs.wrap(name, f, err)
}

func (fs writeFS) ReuseForWrite(old, name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.FS.ReuseForWrite(old, name, c)
	return fs.wrap(name, f, err)
}

func (fs writeFS) OpenReadWrite(name string, c vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.FS.OpenReadWrite(name, c, opts...)
	return fs.wrap(name, f, err)
}

type writeFile struct {
	vfs.File
	limit func(size int) (int, error)
}

func (f writeFile) Write(p []byte) (int, error) { return f.write(p, f.File.Write) }

func (f writeFile) WriteAt(p []byte, at int64) (int, error) {
	return f.write(p, func(p []byte) (int, error) { return f.File.WriteAt(p, at) })
}

func (f writeFile) write(p []byte, write func([]byte) (int, error)) (int, error) {
	n, injected := f.limit(len(p))
	if n, err := write(p[:n]); err != nil {
		return n, err
	}
	return n, injected
}

// smallDisk is a volume with little free space. Only the removal of segments and
// of the ballast file gives space back.
type smallDisk struct {
	vfs.FS
	mu   sync.Mutex
	free int64
}

func newSmallDisk(free int64) *smallDisk {
	d, mem := &smallDisk{free: free}, vfs.NewCrashableMem()
	var ballast int64
	account := errorfs.InjectorFunc(func(op errorfs.Op) error {
		d.mu.Lock()
		defer d.mu.Unlock()
		isBallast := strings.HasSuffix(op.Path, "RESERVE")
		switch {
		case op.Kind == errorfs.OpFilePreallocate && isBallast && ballast == 0:
			ballast = min(d.free, 5<<20)
			d.free -= ballast
		case op.Kind == errorfs.OpRemove && isBallast:
			d.free, ballast = d.free+ballast, 0
		case op.Kind == errorfs.OpRemove:
			if info, err := mem.Stat(op.Path); err == nil && !strings.Contains(op.Path, "/meta/") {
				d.free += info.Size()
			}
		}
		return nil
	})
	d.FS = writeFS{errorfs.Wrap(mem, account), func(_ string, size int) (int, error) {
		d.mu.Lock()
		defer d.mu.Unlock()
		n := min(int64(size), d.free)
		if d.free -= n; n < int64(size) {
			return int(n), syscall.ENOSPC
		}
		return size, nil
	}}
	return d
}

func (d *smallDisk) setFree(free int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.free = free
}

func (d *smallDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return vfs.DiskUsage{AvailBytes: uint64(d.free)}, nil
}
