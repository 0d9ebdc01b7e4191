//go:build unix

package resources

import (
	"io/fs"
	"syscall"
)

// OnSameFileSystem reports whether a file is known to be on the file system of a path.
func OnSameFileSystem(file fs.FileInfo, path string) bool {
	var other syscall.Stat_t
	stat, known := file.Sys().(*syscall.Stat_t)
	return known && syscall.Stat(path, &other) == nil && stat.Dev == other.Dev
}

// Allocated returns the space that a file takes, with any that is reserved beyond its end.
func Allocated(file fs.FileInfo) int64 {
	if stat, known := file.Sys().(*syscall.Stat_t); known {
		return stat.Blocks * 512
	}
	return file.Size()
}
