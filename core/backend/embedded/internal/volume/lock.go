package volume

import (
	"errors"
	"fmt"
	"io/fs"
	"syscall"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/osfs"
	"github.com/iggykafka/gateway/internal/storage/archive"
	"github.com/iggykafka/gateway/internal/util/oserr"
)

// This file takes possession of the data directory, and notices its loss.

// Acquire creates the data directory, locks it and syncs what it has. If the store must exist, it writes
// nothing to an empty mount point. After an error, it holds nothing.
func (d *Dir) Acquire() error {
	if !d.Restoring && d.FS.Exists(d.Join(archive.ManifestName)) && !d.FS.Exists(d.Join(MetaDir)) {
		return fmt.Errorf("storage.dir %s %w", d.Name, archive.ErrUnpacked)
	}
	// With MustExist, a directory without any part of a store (Vacant) is probably a volume that is not mounted.
	if err := d.MayCreate(); err != nil && d.Vacant() {
		return err
	}
	err := d.acquire()
	if err != nil {
		_ = d.Release() // the lock file has no data to lose
	}
	return err
}

func (d *Dir) acquire() error {
	if err := d.open(); err != nil {
		return d.Unusable(err)
	}
	if err := d.Hold(TopicsDir); err != nil {
		return err
	}
	if err := d.takeLock(); err != nil {
		return err
	}
	if !d.Restoring && d.FS.Exists(d.Join(RestoreDir)) && !d.FS.Exists(d.Join(MetaDir)) {
		return fmt.Errorf("storage.dir %s contains an unfinished restore: run kafka-gateway storage restore again", d.Name)
	}
	return d.SyncFiles()
}

// CanSyncFiles reports whether SyncFiles has an effect, which it has on the file systems of Linux and macOS.
func (d *Dir) CanSyncFiles() bool { return d.held != nil }

// SyncFiles makes the store's files durable. The directory may have been copied here a moment ago. Its checkpoints
// then call records synced that are so far only in the page cache.
func (d *Dir) SyncFiles() error {
	if !d.CanSyncFiles() {
		return nil
	}
	if err := d.held.SyncTrees(d.Join(MetaDir), d.Join(TopicsDir)); err != nil {
		d.Health.DistrustCache()
		return d.Unusable(SyncError(err))
	}
	return nil
}

// open creates the directory and its TopicsDir. On the operating system's file system, it also binds FS to the
// directory's descriptor; see osfs.Dir.
func (d *Dir) open() error {
	if d.FS.IsOS() {
		if err := d.openOnOS(); err != nil && !errors.Is(err, errors.ErrUnsupported) {
			return err
		}
	}
	if d.ReadOnly {
		return nil
	}
	return d.FS.MkdirAll(d.Join(TopicsDir), DirMode)
}

func (d *Dir) openOnOS() error {
	if !d.ReadOnly {
		if err := osfs.Default.MkdirAll(d.Path, DirMode); err != nil {
			return err
		}
	}
	held, err := osfs.Open(d.Path, d.ReadOnly)
	if err != nil {
		return err
	}
	d.held = held
	d.FS.FS = held
	return nil
}

// Hold keeps a subdirectory open, if it exists, so that its paths lead into it even after a rename or a mount; see
// osfs.Dir.
func (d *Dir) Hold(name string) error {
	if d.held == nil {
		return nil
	}
	if err := d.held.Hold(d.Join(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return d.Unusable(err)
	}
	return nil
}

func (d *Dir) takeLock() error {
	lock, err := d.FS.Lock(d.Join(lockFile))
	if err == nil {
		d.lock = lock
		return nil
	}
	var errno syscall.Errno
	// EAGAIN and EACCES mean that another process has the lock. An error without an errno means
	// that this process has it. But a PathError means that the lock file could not even be opened, so its EACCES
	// is about permissions.
	alreadyLocked := !errors.As(err, &errno) || oserr.Is(errno, syscall.EAGAIN) || errno == syscall.EACCES
	if errors.As(err, new(*fs.PathError)) || !alreadyLocked {
		return d.Unusable(err)
	}
	return fmt.Errorf("storage.dir %s is in use by another gateway: stop it, or give this one a directory of its own", d.Name)
}

// Release unlocks and closes the directory, if Acquire has locked it.
func (d *Dir) Release() (err error) {
	if d.lock != nil {
		err = d.lock.Close()
	}
	if d.held != nil {
		err = errors.Join(err, d.held.Close())
	}
	d.lock, d.held = nil, nil
	return err
}

// Vacate undoes Acquire in a directory that had no store before, so that a failed restore leaves nothing behind. It
// removes TopicsDir and the lock file, unless TopicsDir has files. Only Release may follow.
func (d *Dir) Vacate() {
	byName := d.FS.Unwrap()
	if d.held != nil {
		byName = osfs.Default // a subdirectory cannot be removed through its own descriptor
	}
	if d.CheckPresent() == nil && byName.Remove(d.Join(TopicsDir)) == nil {
		_ = d.FS.Remove(d.Join(lockFile)) // it does no harm
	}
}

// CheckPresent returns a LostError if the directory is gone, or if its name leads elsewhere. Writes would
// not reveal that, because they still succeed.
func (d *Dir) CheckPresent() (err error) {
	if d.held != nil {
		err = d.held.Check()
	} else {
		_, err = d.FS.Stat(d.Join(lockFile))
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return LostError(d.Name + " was removed while the gateway was running, or hidden by a rename or a mount: restart the gateway")
	case errors.Is(err, osfs.ErrReplaced):
		return LostError(fmt.Sprintf("storage.dir was replaced or mounted over while the gateway was running: %v; restart the gateway", err))
	}
	return nil
}

// CheckAccess returns the problem if the store has files that its owner cannot use, and otherwise nil.
// Only a gateway that runs as that user would notice them.
func (d *Dir) CheckAccess() *Problem {
	if d.held == nil {
		return nil
	}
	var paths []string
	for _, name := range []string{lockFile, MetaDir, TopicsDir, QuarantineDir, ProbeFile, ballastFile} {
		paths = append(paths, d.Join(name))
	}
	found, owner := d.held.Inaccessible(paths...)
	if len(found) == 0 {
		return nil
	}
	which := "it"
	if len(found) > 1 {
		which = fmt.Sprintf("it and %d more", len(found)-1)
	}
	return &Problem{
		Path: found[0], Action: "none",
		Description: fmt.Sprintf("the store belongs to user %d, who cannot open %s: as root, run chown -R %[1]d:%[3]d %[4]s && chmod -R u+rwX %[4]s",
			owner.User, which, owner.Group, d.Name),
	}
}
