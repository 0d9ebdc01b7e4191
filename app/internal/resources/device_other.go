//go:build !unix

package resources

import "io/fs"

// OnSameFileSystem reports that a file's file system is not known.
func OnSameFileSystem(fs.FileInfo, string) bool { return false }
