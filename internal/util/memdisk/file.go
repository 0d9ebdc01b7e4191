package memdisk

import (
	"io"
	"io/fs"
	"sync/atomic"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// file is an open file. It reads and writes its content, and leaves the other methods to the empty file that vfs.MemFS
// has under the same name.
type file struct {
	vfs.File       // the empty one, whose syncs do nothing
	disk     *Disk // keeps the disk's cleanup from running
	name     string
	content  *content

	writable, mayOverfill bool
	position              int64 // of Read and Write
	closed                atomic.Bool
}

func (f *file) Read(b []byte) (int, error) {
	n, err := f.ReadAt(b, f.position)
	f.position += int64(n)
	if n > 0 {
		return n, nil
	}
	return 0, err
}

func (f *file) ReadAt(b []byte, position int64) (int, error) {
	if f.closed.Load() {
		return 0, &fs.PathError{Op: "read", Path: f.name, Err: fs.ErrClosed}
	}
	n := f.content.read(b, position)
	if n < len(b) {
		return n, io.EOF
	}
	return n, nil
}

func (f *file) Write(b []byte) (int, error) {
	n, err := f.WriteAt(b, f.position)
	f.position += int64(n)
	return n, err
}

func (f *file) WriteAt(b []byte, position int64) (int, error) {
	if !f.writable || f.closed.Load() {
		return 0, &fs.PathError{Op: "write", Path: f.name, Err: syscall.EBADF}
	}
	if !f.content.write(b, position, f.mayOverfill) {
		return 0, &fs.PathError{Op: "write", Path: f.name, Err: syscall.ENOSPC}
	}
	return len(b), nil
}

func (f *file) Stat() (vfs.FileInfo, error) {
	info, err := f.File.Stat()
	return sizedInfo{info, f.content.length()}, err
}

func (f *file) Close() error {
	if f.closed.Swap(true) {
		return &fs.PathError{Op: "close", Path: f.name, Err: fs.ErrClosed}
	}
	f.content.release()
	return f.File.Close()
}

// sizedInfo describes an empty file, but for its size.
type sizedInfo struct {
	vfs.FileInfo
	size int64
}

func (i sizedInfo) Size() int64 { return i.size }
