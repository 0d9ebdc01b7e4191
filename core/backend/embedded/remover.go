package embedded

import (
	"cmp"
	"errors"
	"io/fs"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/google/uuid"
)

// fileRemover deletes the files of segments that have left the log, and of deleted topics. Before a
// file is deleted, a key in the metadata store marks it for deletion. This deletion marker stays
// until the removal is durable, so that the next start can finish an interrupted deletion.
type fileRemover struct {
	fs   vfs.FS
	root string // the data directory
	meta *meta
	disk *diskGuard
}

// removeDropped deletes the files of dropped segments. markers maps the file
// names to the keys of their deletion markers. The directories are synced before
// those keys are deleted, because an unmarked file that reappeared after a power
// failure would be read as records. removeDropped deletes the entries of removed files from
// markers, so that the caller can retry the rest.
func (r *fileRemover) removeDropped(markers map[string][]byte) error {
	if len(markers) == 0 {
		return nil
	}
	// After a failed metadata write, the metadata on disk may still need these files.
	if err := r.meta.failure(); err != nil {
		return err
	}
	var removed []string
	var removeErr error
	dirs, freed := map[string]bool{}, false
	for name := range markers {
		err := r.fs.Remove(name)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			removeErr = err
			continue
		}
		removed, freed = append(removed, name), freed || err == nil
		dirs[r.fs.PathDir(name)] = true
	}
	// Trigger a new check of the free space only if a file was really removed. Otherwise, on a full
	// disk, each failed retry would immediately cause the next.
	if freed {
		defer r.disk.wakeIfFull()
	}
	for dir := range dirs {
		if err := syncDir(r.fs, dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	b := r.meta.batch()
	for _, name := range removed {
		b.delete(markers[name])
		delete(markers, name)
	}
	return cmp.Or(b.commit(buffered), removeErr)
}

// removeTopic deletes the directory of a deleted topic, and then its deletion
// marker.
func (r *fileRemover) removeTopic(id uuid.UUID) error {
	if err := r.meta.failure(); err != nil {
		return err // the deletion may not have reached the disk
	}
	defer r.disk.wakeIfFull()
	dir := r.fs.PathJoin(r.root, topicsDir)
	if err := r.fs.RemoveAll(r.fs.PathJoin(dir, id.String())); err != nil {
		return err
	}
	if err := syncDir(r.fs, dir); err != nil {
		return err
	}
	return r.meta.set(topicKey(keyDeletedTopic, id), nil, buffered) // a nil value deletes the key
}
