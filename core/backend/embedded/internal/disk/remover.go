package disk

import (
	"cmp"
	"errors"
	"io/fs"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
)

// Remover deletes the files of segments that have left the log, and of deleted topics. Their
// deletion markers let the next start finish an interrupted deletion.
type Remover struct {
	fs     *volume.FS
	root   string // the data directory
	meta   *kv.DB
	disk   *Guard
	keeper *volume.Keeper
}

// NewRemover returns a remover that tells guard when it has freed space.
func NewRemover(dir *volume.Dir, meta *kv.DB, guard *Guard) *Remover {
	return &Remover{fs: dir.FS, root: dir.Path, meta: meta, disk: guard, keeper: dir.Keeper}
}

// RemoveDropped deletes the files of dropped segments. markers maps the file
// names to the keys of their deletion markers. The directories are synced before
// those keys are deleted, because an unmarked file that reappeared after a power
// failure would be read as records. RemoveDropped deletes the entries of removed files from
// markers, so that the caller can retry the rest.
func (r *Remover) RemoveDropped(markers map[string][]byte) error {
	if len(markers) == 0 {
		return nil
	}
	// After a failed metadata write, the metadata on disk may still need these files.
	if err := r.meta.Failure(); err != nil {
		return err
	}
	var removed []string
	var removeErr error
	dirs, freed := map[string]bool{}, false
	for name := range markers {
		r.keeper.BeforeRemove(name)
		err := r.fs.Remove(name)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			removeErr = err
			continue
		}
		removed = append(removed, name)
		freed = freed || err == nil
		dirs[r.fs.PathDir(name)] = true
	}
	// Trigger a new check of the free space only if a file was really removed. Otherwise, on a full
	// disk, each failed retry would immediately cause the next.
	if freed {
		defer r.disk.WakeIfFull()
	}
	for dir := range dirs {
		if err := r.fs.SyncDir(dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	b := r.meta.Batch()
	for _, name := range removed {
		b.Delete(markers[name])
		delete(markers, name)
	}
	return cmp.Or(b.Commit(kv.Buffered), removeErr)
}

// RemoveTopic deletes the directory of a deleted topic, and then its deletion
// marker.
func (r *Remover) RemoveTopic(id uuid.UUID) error {
	if err := r.meta.Failure(); err != nil {
		return err // the deletion may not have reached the disk
	}
	defer r.disk.WakeIfFull()
	dir := r.fs.PathJoin(r.root, volume.TopicsDir)
	topic := r.fs.PathJoin(dir, id.String())
	r.keeper.BeforeRemoveAll(topic)
	if err := r.fs.RemoveAll(topic); err != nil {
		return err
	}
	if err := r.fs.SyncDir(dir); err != nil {
		return err
	}
	return r.meta.Set(schema.TopicKey(schema.KeyDeletedTopic, id), nil, kv.Buffered) // a nil value deletes the key
}
