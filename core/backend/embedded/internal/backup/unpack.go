package backup

import (
	"cmp"
	"errors"
	"io"

	"golang.org/x/sync/errgroup"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
	"github.com/iggykafka/gateway/internal/storage/archive"
)

// writeSize is the size of a restore's commits, and of its writes to segments.
const writeSize = 256 << 10

// unpacker is the archive.Sink that writes a store's files.
type unpacker struct {
	dir       *volume.Dir
	keys      *Rewriter
	space     spaceGuard
	meta      *kv.DB
	batch     *kv.Batch
	buffer    []byte
	topicDirs map[string]bool // those that have been created
	syncs     errgroup.Group  // syncs the written segments while the next ones arrive
}

// unpack durably writes an archive's segments, and its metadata into volume.RestoreDir.
func unpack(dir *volume.Dir, from *archive.Reader, keys *Rewriter, space spaceGuard) error {
	meta, err := kv.Open(dir.Join(volume.RestoreDir), dir.FS, kv.WriteUnsynced, dir.Log, dir.Space.DeleteBallastFile)
	if err != nil {
		return err
	}
	u := &unpacker{dir: dir, keys: keys, space: space, meta: meta, batch: meta.Batch(), buffer: make([]byte, writeSize), topicDirs: map[string]bool{}}
	u.syncs.SetLimit(volume.ConcurrentSyncs)
	err = from.CopyTo(u)
	if err == nil {
		err = u.finish()
	}
	return cmp.Or(err, u.syncs.Wait(), meta.Close(), meta.Failure())
}

func (u *unpacker) AddKey(key, value []byte) error {
	u.keys.add(u.batch, key, value)
	if u.batch.Len() < writeSize {
		return nil
	}
	if err := u.space.check(); err != nil {
		return err
	}
	err := u.batch.Commit(kv.Buffered)
	u.batch = u.meta.Batch()
	return err
}

func (u *unpacker) AddSegment(s archive.Segment, content io.Reader) error {
	files := u.dir.FS
	path := u.dir.Join(s.Name)
	if topic := files.PathDir(path); !u.topicDirs[topic] {
		if err := files.MkdirAll(topic, volume.DirMode); err != nil {
			return err
		}
		u.topicDirs[topic] = true
	}
	file, err := files.CreateFile(path)
	if err != nil {
		return err
	}
	_, err = io.CopyBuffer(guardedWriter{file, u.space}, content, u.buffer)
	if err == nil {
		err = files.SetModTime(path, s.Written) // the size limit takes the age of records from it
	}
	// Small files are much faster to sync all together, in finish.
	if err != nil || s.Size < writeSize && u.dir.CanSyncFiles() {
		return errors.Join(err, file.Close())
	}
	u.syncs.Go(func() error { return errors.Join(file.Sync(), file.Close()) })
	return nil
}

// finish makes the small segments and the keys durable, and starts the syncs of the directories.
func (u *unpacker) finish() error {
	if err := u.dir.SyncFiles(); err != nil {
		return err
	}
	for topic := range u.topicDirs {
		u.syncs.Go(func() error { return u.dir.FS.SyncTopicDir(topic) })
	}
	u.keys.finish(u.batch)
	if err := u.batch.Commit(kv.Buffered); err != nil {
		return err
	}
	process, err := u.meta.LastProcess()
	if err != nil {
		return err
	}
	// An archive has no shared log. Any witness file (see package wal) in the directory is left from an earlier
	// store, so recovery must not take it as evidence of a lost log.
	process.Witnesses = false
	process.Restored = true
	return u.meta.Set(schema.PlainKey(schema.KeyLastProcess), process.Encode(), kv.Durable)
}
