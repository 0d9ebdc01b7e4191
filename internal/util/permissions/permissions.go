// Package permissions checks whether every user of the machine can read or change a security-sensitive file.
//
// This package is for the gateway's own checks of key files and users files; plugins do not
// need it.
package permissions

import (
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
)

// The permission bits for others: users who neither own a file nor belong to its group.
const (
	othersRead   = fs.FileMode(0o004)
	othersWrite  = fs.FileMode(0o002)
	othersSearch = fs.FileMode(0o001)
)

// WorldAccess reports whether every user of this machine can read a file or a directory's contents, and whether every
// user can change or replace it. It follows symbolic links, and considers the parent directories. Both results are
// false if the permissions cannot be determined, as on Windows.
func WorldAccess(path string) (read, change bool) {
	path, err := filepath.Abs(path)
	if err == nil {
		path, err = filepath.EvalSymlinks(path)
	}
	info, failed := os.Stat(path)
	if err != nil || failed != nil || runtime.GOOS == "windows" {
		return false, false
	}
	reading := othersRead
	if info.IsDir() {
		reading |= othersSearch // names of files can be guessed
	}
	read, change = info.Mode()&reading != 0, info.Mode()&othersWrite != 0
	for folder, nearest := filepath.Dir(path), true; ; folder, nearest = filepath.Dir(folder), false {
		info, err := os.Stat(folder)
		if err != nil || info.Mode()&othersSearch == 0 {
			return false, false // others cannot reach the path through this directory
		}
		// Whoever can write to the file's own directory can replace the file, unless the directory is sticky.
		if nearest && info.Mode()&othersWrite != 0 && info.Mode()&fs.ModeSticky == 0 {
			change = true
		}
		if folder == filepath.Dir(folder) {
			return read, change
		}
	}
}
