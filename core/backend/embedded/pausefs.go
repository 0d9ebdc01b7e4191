package embedded

import (
	"bytes"
	"runtime/debug"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// These functions of Pebble read tables in the background, without holding the database's lock.
const (
	collectingStatistics = ".collectTableStats("
	compactingTables     = ".compactAndWrite("
)

// pauseFS is the outermost of Pebble's file systems. Pebble retries background work at once after a
// failed read, which would occupy a core for as long as the volume fails. pauseFS delays that work.
// A failed read for a client must not wait, and only the stack tells the two apart.
type pauseFS struct {
	vfs.FS
	// closing ends all pauses. It is closed before Pebble is, which waits for its background work.
	closing chan struct{}
}

// pauseIn pauses if the calling goroutine is inside the given function.
func (fs pauseFS) pauseIn(function string) {
	if bytes.Contains(debug.Stack(), []byte(function)) {
		select {
		case <-time.After(retryPause):
		case <-fs.closing:
		}
	}
}

func (fs pauseFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.FS.Open(name, opts...)
	if err != nil {
		fs.pauseIn(compactingTables)
		return nil, err
	}
	return pauseFile{f, fs}, nil
}

type pauseFile struct {
	vfs.File
	fs pauseFS
}

func (f pauseFile) ReadAt(p []byte, at int64) (int, error) {
	n, err := f.File.ReadAt(p, at)
	if err != nil {
		f.fs.pauseIn(compactingTables)
	}
	return n, err
}
