//go:build linux || darwin

package osfs

import (
	"errors"
	iofs "io/fs"
	"path/filepath"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
)

const (
	// fewFiles is the largest number of files that are synced one by one, if their whole file system can be synced
	// instead. Each sync of a file may flush the device's cache, even if the file is stored already. A sync of the
	// whole file system flushes it only once, but also waits for what other programs have written.
	fewFiles = 256
	// concurrentSyncs lets syncs share commits of the journal and flushes of the cache.
	concurrentSyncs = 16
	// maxDepth is how deep a segment file lies below the directory of all topics.
	maxDepth = 2
)

// walk visits the files and directories at and below the paths, each once. It follows symbolic links, and
// skips what it cannot read. It goes as deep as a store's files lie, so that a stray link costs little.
func (d *dir) walk(paths []string, visit func(path string, stat *unix.Stat_t)) {
	seen := map[fileID]bool{}
	var descend func(path string, depth int)
	descend = func(path string, depth int) {
		stat, err := d.stat(path)
		if err != nil || depth > maxDepth || seen[idOf(stat)] {
			return
		}
		seen[idOf(stat)] = true
		switch stat.Mode & unix.S_IFMT {
		case unix.S_IFREG:
			visit(path, stat)
		case unix.S_IFDIR:
			visit(path, stat)
			names, _ := d.List(path)
			for _, name := range names {
				descend(filepath.Join(path, name), depth+1)
			}
		}
	}
	for _, path := range paths {
		descend(path, 0)
	}
}

func (d *dir) SyncTrees(paths ...string) error {
	return d.syncTrees(paths, unix.Fsync, syncFileSystem)
}

// syncTrees is SyncTrees with the system calls for a file and for its file system.
func (d *dir) syncTrees(paths []string, syncFile, syncAll func(fd int) error) error {
	byDevice := map[device][]string{}
	d.walk(paths, func(path string, stat *unix.Stat_t) {
		byDevice[idOf(stat).device] = append(byDevice[idOf(stat).device], path)
	})
	var syncs errgroup.Group
	syncs.SetLimit(concurrentSyncs)
	for _, files := range byDevice {
		// If the sync of the whole file system fails, the cause may be another program's file. So fall back to
		// syncing the store's files one by one.
		if len(files) > fewFiles && d.syncWith(files[0], ".", syncAll) == nil {
			continue
		}
		for _, path := range files {
			syncs.Go(func() error { return unlessImpossible(d.syncWith(path, ".", syncFile)) })
		}
	}
	err := syncs.Wait()
	seen := map[fileID]bool{}
	for _, path := range append(paths, d.path) {
		err = errors.Join(err, d.syncParents(path, seen, syncFile))
	}
	return errors.Join(err, d.confirmSyncs())
}

// syncParents syncs the directories above one, up to the root of its file system or one that has been seen.
func (d *dir) syncParents(path string, seen map[fileID]bool, syncFile func(fd int) error) error {
	start, err := d.stat(path)
	if err != nil {
		return nil
	}
	for up := ".."; ; up += "/.." {
		var stat unix.Stat_t
		err := d.at("stat", path, func(base int, name string) error { return unix.Fstatat(base, name+"/"+up, &stat, 0) })
		if err != nil || stat.Dev != start.Dev || seen[idOf(&stat)] {
			return nil
		}
		seen[idOf(&stat)] = true
		if err := unlessImpossible(d.syncWith(path, up, syncFile)); err != nil {
			return err
		}
	}
}

// syncWith opens a path, or with ".." a directory above it, for a sync.
func (d *dir) syncWith(path, up string, sync func(fd int) error) error {
	return d.at("sync", path, func(base int, name string) error {
		if up != "." {
			name += "/" + up // filepath.Join would go back through a symbolic link
		}
		fd, err := unix.Openat(base, name, unix.O_RDONLY|unix.O_CLOEXEC, 0)
		if err != nil {
			return err
		}
		defer unix.Close(fd)
		return sync(fd)
	})
}

// confirmSyncs adds what the system calls leave out: the check of ext4's journal, and on macOS the flush
// of the device's cache.
func (d *dir) confirmSyncs() error {
	if d.readOnly { // the check needs a file system that can be written
		return unlessImpossible(d.root.Sync())
	}
	root, err := d.OpenDir(d.path)
	if err != nil {
		return err
	}
	return errors.Join(root.Sync(), root.Close())
}

// unlessImpossible drops the errors of a file that the store could not use either, and those of a file
// system that is read-only or has no syncs.
func unlessImpossible(err error) error {
	for _, cause := range []error{iofs.ErrPermission, iofs.ErrNotExist, unix.EROFS, unix.EINVAL, errors.ErrUnsupported} {
		if errors.Is(err, cause) {
			return nil
		}
	}
	return err
}
