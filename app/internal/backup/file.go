package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/iggykafka/gateway/internal/storage/archive"
)

// ToFile writes the archive to a file with mode 0600, which gets its name only when it is complete and synced.
func (r Request) ToFile(ctx context.Context, path string) (none archive.Manifest, _ error) {
	r.Stall.await(forTarget)
	if info, err := os.Lstat(path); err == nil && !info.Mode().IsRegular() {
		return none, fmt.Errorf("%s exists and is not a regular file: name a file, or - for standard output", path)
	}
	dir, name := filepath.Split(path) // filepath.Dir would go back through a symbolic link
	dir = cmp.Or(dir, ".")
	if isInside(dir, r.Dir) {
		return none, fmt.Errorf("%s is inside the store's directory: write the backup elsewhere", path)
	}
	file, err := os.CreateTemp(dir, name+".*.partial")
	if err != nil {
		return none, fmt.Errorf("cannot create %s: %w", path, errors.Unwrap(err))
	}
	manifest, err := r.ToStream(ctx, file)
	err = cmp.Or(err, file.Close())
	if err == nil {
		err = os.Rename(file.Name(), path)
	}
	if err != nil {
		return none, errors.Join(err, os.Remove(file.Name()))
	}
	return manifest, syncDir(dir)
}

// isInside reports whether dir is known to be root, or below it. It walks up through "..", so that symbolic links do
// not mislead it, until a directory is its own parent.
func isInside(dir, root string) bool {
	rootInfo, _ := os.Stat(root)
	for below := os.FileInfo(nil); ; dir += "/.." {
		info, err := os.Stat(dir)
		if err != nil || os.SameFile(info, below) {
			return false
		}
		if os.SameFile(info, rootInfo) {
			return true
		}
		below = info
	}
}

func syncDir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	defer dir.Close()
	if err := dir.Sync(); !errors.Is(err, syscall.EINVAL) { // some network file systems do not sync directories
		return err
	}
	return nil
}
