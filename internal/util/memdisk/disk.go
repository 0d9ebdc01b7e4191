// Package memdisk is a file system in memory that has a size, and fills up as a disk does.
//
// Pebble's vfs.MemFS keeps a file in one slice, which it copies to grow, and has no limit. A Disk uses
// it only for names and locks, and keeps the bytes in small pieces that never move. As on Unix, a file's
// space is free once it has no name and is not open.
package memdisk

import (
	"errors"
	"io/fs"
	"path"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// held is the space that is used on all disks.
var held atomic.Int64

// HeapBytes returns how much of the heap is the contents of files, on all disks of the process.
func HeapBytes() int64 { return held.Load() }

// space counts the bytes of one disk.
type space struct {
	size int64
	used atomic.Int64
}

// take uses n bytes, and reports whether they were free. With force, they need not be.
func (s *space) take(n int64, force bool) bool {
	if s.used.Add(n) > s.size && !force {
		s.used.Add(-n)
		return false
	}
	held.Add(n)
	return true
}

func (s *space) release(n int64) {
	s.used.Add(-n)
	held.Add(-n)
}

// Disk is the file system. A write that does not fit fails with ENOSPC. The exception is a file that was opened with a
// vfs.DiskWriteCategory, as Pebble's are: it may overfill the disk, because a database without a write-ahead log would
// lose what it could not flush. Directories cannot be renamed.
type Disk struct {
	vfs.FS // has an empty file for each name
	space  *space

	mu       sync.Mutex // held across each change of names
	contents map[string]*content
}

// New returns an empty disk of a size in bytes. It takes memory only for what is written.
func New(size int64) *Disk {
	d := &Disk{FS: vfs.NewMem(), space: &space{size: size}, contents: map[string]*content{}}
	runtime.AddCleanup(d, func(s *space) { s.release(s.used.Load()) }, d.space)
	return d
}

// key returns the one spelling of a name. The working directory is the root.
func key(name string) string { return path.Join("/", name) }

// bind makes a name refer to a content, or to nothing if c is nil. It releases the content that the name had before.
// The caller holds mu.
func (d *Disk) bind(name string, c *content) {
	name = key(name)
	old := d.contents[name]
	delete(d.contents, name)
	if c != nil {
		c.retain()
		d.contents[name] = c
	}
	if old != nil {
		old.release()
	}
}

// Create implements vfs.FS.
func (d *Disk) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	empty, err := d.FS.Create(name, category)
	if err != nil {
		return nil, err
	}
	d.bind(name, nil)
	return d.openForWriting(name, empty, category), nil
}

// OpenReadWrite implements vfs.FS.
func (d *Disk) OpenReadWrite(name string, category vfs.DiskWriteCategory, _ ...vfs.OpenOption) (vfs.File, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	empty, err := d.FS.OpenReadWrite(name, category)
	if err != nil {
		return nil, err
	}
	return d.openForWriting(name, empty, category), nil
}

// openForWriting gives a name a content if it has none; mu is held.
func (d *Disk) openForWriting(name string, empty vfs.File, category vfs.DiskWriteCategory) *file {
	if d.contents[key(name)] == nil {
		d.bind(name, &content{space: d.space})
	}
	f := d.open(name, empty)
	f.writable = true
	f.mayOverfill = category != vfs.WriteCategoryUnspecified
	return f
}

// open returns a file for reading a name that has a content; mu is held.
func (d *Disk) open(name string, empty vfs.File) *file {
	c := d.contents[key(name)]
	c.retain()
	return &file{File: empty, disk: d, name: name, content: c}
}

// Open implements vfs.FS.
func (d *Disk) Open(name string, _ ...vfs.OpenOption) (vfs.File, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	empty, err := d.FS.Open(name)
	if err != nil || d.contents[key(name)] == nil { // a directory or a lock has none
		return empty, err
	}
	return d.open(name, empty), nil
}

// ReuseForWrite implements vfs.FS.
func (d *Disk) ReuseForWrite(old, name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if err := d.Rename(old, name); err != nil {
		return nil, err
	}
	return d.OpenReadWrite(name, category)
}

// Stat implements vfs.FS.
func (d *Disk) Stat(name string) (vfs.FileInfo, error) {
	f, err := d.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return f.Stat()
}

// Link implements vfs.FS.
func (d *Disk) Link(old, name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.FS.Link(old, name); err != nil {
		return err
	}
	d.bind(name, d.contents[key(old)])
	return nil
}

// Rename implements vfs.FS.
func (d *Disk) Rename(old, name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if info, err := d.FS.Stat(old); err == nil && info.IsDir() {
		return &fs.PathError{Op: "rename", Path: old, Err: errors.ErrUnsupported}
	}
	if err := d.FS.Rename(old, name); err != nil || key(old) == key(name) {
		return err
	}
	d.bind(name, d.contents[key(old)])
	d.bind(old, nil)
	return nil
}

// Remove implements vfs.FS.
func (d *Disk) Remove(name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.bind(name, nil)
	return d.FS.Remove(name)
}

// RemoveAll implements vfs.FS.
func (d *Disk) RemoveAll(name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.unbindAll(name)
	return d.FS.RemoveAll(name)
}

// unbindAll takes the contents from a name, and from all below it; mu is held.
func (d *Disk) unbindAll(name string) {
	d.bind(name, nil)
	children, _ := d.FS.List(name) // a file has none
	for _, child := range children {
		d.unbindAll(path.Join(name, child))
	}
}

// GetDiskUsage implements vfs.FS.
func (d *Disk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	size, used := d.space.size, d.space.used.Load()
	return vfs.DiskUsage{TotalBytes: uint64(size), UsedBytes: uint64(used), AvailBytes: uint64(max(size-used, 0))}, nil // #nosec G115 -- not negative
}
