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
