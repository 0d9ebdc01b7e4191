package embedded

import (
	"errors"
	"io"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// After a failed fsync, Linux keeps the unwritten pages readable, marks them clean, and reports
// success for the next fsync. So being able to read bytes does not prove that they are on the
// volume. Before recovery relies on bytes that are not known to be synced, it writes them again, to
// the same place, so that the next fsync covers them.
//
// Evicting the pages instead does not work: ext4 then fails to read them.

// writeBack writes batches that recovery has scanned back to their segment's file. It must be given
// the bytes whose CRC was checked, because a second read may return others.
type writeBack struct {
	files   *files
	segment *segment
	pending []byte // adjacent batches, which share a write
	pos     int64  // where pending belongs
}

func (w *writeBack) add(batch []byte, pos int64) error {
	if pos != w.pos+int64(len(w.pending)) || len(w.pending) >= readBufferSize {
		if err := w.flush(); err != nil {
			return err
		}
		w.pos = pos
	}
	w.pending = append(w.pending, batch...)
	return nil
}

func (w *writeBack) flush() error {
	if len(w.pending) == 0 {
		return nil
	}
	file, err := w.files.acquire(&w.segment.slot, w.segment.name, true) // true: open it for writing
	if err != nil {
		return err
	}
	defer file.release()
	_, err = file.WriteAt(w.pending, w.pos)
	w.pending = w.pending[:0]
	return fsyncError(err) // the bytes are as uncertain as after a failed sync
}

// writeBackManifests writes and syncs the manifests of the Pebble database in dir, which list its
// files. Pebble deletes the logs and tables that a manifest's last entry replaces, although that
// entry's sync may have failed. Its other files need no such care: it copies the write-ahead logs into
// a new table when it opens, and abandons a table whose sync has failed.
func writeBackManifests(files vfs.FS, dir string) error {
	names, err := files.List(dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		if strings.HasPrefix(name, "MANIFEST-") {
			err = errors.Join(err, writeBackFile(files, files.PathJoin(dir, name)))
		}
	}
	return errors.Join(err, syncDir(files, dir))
}

func writeBackFile(files vfs.FS, name string) error {
	file, err := files.OpenReadWrite(name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	data, err := io.ReadAll(file)
	if err == nil {
		_, err = file.WriteAt(data, 0)
	}
	if err == nil {
		err = fsyncError(file.SyncData())
	}
	return errors.Join(err, file.Close())
}
