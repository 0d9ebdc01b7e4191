package embedded

import (
	"cmp"
	"errors"
	"io/fs"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/google/uuid"
)

// fileRemover frees the disk space of dropped segments and deleted topics. The metadata has a
// note of each file until it is surely gone.
type fileRemover struct {
	fs   vfs.FS
	root string // the data directory
	meta *meta
	disk *diskGuard
}

// removeDropped removes the files of dropped segments, and then the notes, given
// by the files' names, that they are to be removed. The files are surely gone
// by then: one that came back after a loss of power would be taken for records.
// It leaves in notes what has to be tried again.
func (r *fileRemover) removeDropped(notes map[string][]byte) error {
	if len(notes) == 0 {
		return nil
	}
	// After a failed commit, the metadata on disk may still need these files.
	if err := r.meta.failure(); err != nil {
		return err
	}
	var removed []string
	var failed error
	dirs, freed := map[string]bool{}, false
	for name := range notes {
		err := r.fs.Remove(name)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			failed = err
			continue
		}
		removed, freed = append(removed, name), freed || err == nil
		dirs[r.fs.PathDir(name)] = true
	}
	if freed { // otherwise a retry on a full disk would cause the next one at once
		defer r.disk.hurryIfFull()
	}
	for dir := range dirs {
		if err := syncDir(r.fs, dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	b := r.meta.batch()
	for _, name := range removed {
		b.delete(notes[name])
		delete(notes, name)
	}
	return cmp.Or(b.commit(behind), failed)
}

// removeTopic removes the directory of a deleted topic, and the note that it is
// to be removed.
func (r *fileRemover) removeTopic(id uuid.UUID) error {
	if err := r.meta.failure(); err != nil {
		return err // the deletion may not have reached the disk
	}
	defer r.disk.hurryIfFull()
	dir := r.fs.PathJoin(r.root, topicsDir)
	if err := r.fs.RemoveAll(r.fs.PathJoin(dir, id.String())); err != nil {
		return err
	}
	if err := syncDir(r.fs, dir); err != nil {
		return err
	}
	return r.meta.set(topicKey(keyDoomed, id), nil, behind)
}
