package backup

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
	"github.com/iggykafka/gateway/internal/storage/archive"
)

// A restore builds the metadata in volume.RestoreDir, and renames that directory to volume.MetaDir as its last step.
// RestoreDir is durable before the first segment is written, and after a failure it is removed last. So if RestoreDir
// exists, the segments belong to an unfinished restore, and may be deleted. If it does not, they belong to a store,
// even if that store has lost its metadata.

// Restore creates a store from an archive, in a directory that is not locked yet.
func Restore(opener kv.Opener, from *archive.Reader, keys *Rewriter) error {
	dir := opener.Dir
	if err := checkNoStore(dir); err != nil { // before the lock, which would create files
		return err
	}
	wasVacant := dir.Vacant()
	dir.Restoring = true
	if err := dir.Acquire(); err != nil {
		return err
	}
	defer dir.Release()
	if err := checkNoStore(dir); err != nil {
		return err
	}
	if err := fill(opener, from, keys); err != nil {
		err = errors.Join(err, removeUnfinished(dir))
		if wasVacant {
			dir.Vacate()
		}
		return err
	}
	return dir.FS.SyncDir(dir.Path)
}

func checkNoStore(dir *volume.Dir) error {
	_, metaErr := dir.FS.Stat(dir.Join(volume.MetaDir))
	topics, topicsErr := dir.FS.List(dir.Join(volume.TopicsDir))
	for _, err := range []error{metaErr, topicsErr} {
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return dir.Unusable(err)
		}
	}
	hasMetadata := metaErr == nil
	if hasMetadata || len(topics) > 0 && !dir.FS.Exists(dir.Join(volume.RestoreDir)) {
		return fmt.Errorf("storage.dir %s already contains a store: restore into a new directory; nothing has been changed", dir.Name)
	}
	return nil
}

// fill removes the remains of an earlier attempt, unpacks the archive, and then moves its metadata into place.
func fill(opener kv.Opener, from *archive.Reader, keys *Rewriter) error {
	dir := opener.Dir
	meta := dir.Join(volume.RestoreDir)
	if err := removeUnfinished(dir); err != nil {
		return err
	}
	space := newSpaceGuard(dir, from.Manifest.Size)
	if err := space.check(); err != nil {
		return err
	}
	if err := dir.FS.MkdirAll(meta, volume.DirMode); err != nil {
		return err
	}
	if err := dir.FS.SyncDir(dir.Path); err != nil {
		return err
	}
	if err := unpack(dir, from, keys, space); err != nil {
		return err
	}
	if _, err := opener.Check(meta); err != nil {
		return fmt.Errorf("the archive's metadata cannot be used: %w", err)
	}
	return dir.FS.Rename(meta, dir.Join(volume.MetaDir))
}

// removeUnfinished removes what a restore has written, unless that has become a store.
func removeUnfinished(dir *volume.Dir) error {
	if !dir.FS.Exists(dir.Join(volume.RestoreDir)) {
		return nil
	}
	topics, err := dir.ListTopics()
	for _, name := range topics {
		err = errors.Join(err, dir.FS.RemoveAll(dir.Join(volume.TopicsDir, name)))
	}
	if err := errors.Join(err, dir.FS.SyncDir(dir.Join(volume.TopicsDir))); err != nil {
		return err
	}
	return dir.FS.RemoveAll(dir.Join(volume.RestoreDir))
}
