//go:build !unix

package resources

import "io/fs"

// OnSameFileSystem reports that a file's file system is not known.
func OnSameFileSystem(fs.FileInfo, string) bool { return false }

// Allocated returns a file's length, because the space that it takes is not known.
func Allocated(file fs.FileInfo) int64 { return file.Size() }
