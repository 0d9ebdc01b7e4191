package kv

import (
	"bytes"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// testedPebble is the version of Pebble whose function names and locking pauseFS relies on. A program's other modules
// can select a later version.
const (
	pebbleModule = "github.com/cockroachdb/pebble/v2"
	testedPebble = "v2.1.7"
)

var linksTestedPebble = sync.OnceValue(func() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && (len(info.Deps) == 0 || slices.ContainsFunc(info.Deps, isTestedPebble)) // a test binary lists none
})

func isTestedPebble(m *debug.Module) bool {
	return m.Path == pebbleModule && m.Version == testedPebble && m.Replace == nil
}

// These functions of Pebble read tables in the background, without holding the database's lock.
const (
	collectingStatistics = ".collectTableStats("
	compactingTables     = ".compactAndWrite("
)

// pauseFS is the outermost of Pebble's file systems. Pebble retries background work at once after a
// failed read, which would occupy a core for as long as the volume fails. pauseFS delays that work.
// A failed read for a client must not wait, and only the stack tells the two apart.
//
// The stacks of any other version than testedPebble are not examined. Every background error then
// pauses, even if it holds the database's lock and so delays clients.
type pauseFS struct {
	vfs.FS
	// closing ends all pauses. It is closed before Pebble is, which waits for its background work.
	closing chan struct{}
	// stacksKnown is set if Pebble has the tested version.
	stacksKnown bool
}

// pauseIn pauses if the calling goroutine is inside the given function.
func (fs pauseFS) pauseIn(function string) {
	if fs.stacksKnown && bytes.Contains(debug.Stack(), []byte(function)) {
		fs.pause()
	}
}

// afterBackgroundError is called by the goroutine whose work has failed.
func (fs pauseFS) afterBackgroundError() {
	if !fs.stacksKnown {
		fs.pause()
	}
	fs.pauseIn(collectingStatistics) // the other callers hold the database's lock
}

func (fs pauseFS) pause() {
	select {
	case <-time.After(retryPause):
	case <-fs.closing:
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
