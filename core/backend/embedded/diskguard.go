package embedded

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/time/rate"

	"github.com/iggykafka/gateway/core/backend/watch"
)

// diskGuard decides whether the disk takes a write, and hears of the writes that it has not taken.
type diskGuard struct {
	dir  *dataDir
	meta *meta
	wake watch.Watcher // of the keeper

	logged rate.Sometimes // every append may fail
}

// full reports whether the last measurement or write found the disk full.
func (g *diskGuard) full() bool { return g.dir.space.full.Load() }

// room returns an error when no records or partitions can be accepted.
func (g *diskGuard) room() error {
	if g.full() {
		return g.dir.space.below(roomNeeded)
	}
	return g.meta.failure()
}

// roomForMetadata returns an error when no commits, groups or entries can be
// accepted. They may use the reserve that records leave.
func (g *diskGuard) roomForMetadata() error {
	return cmp.Or(g.meta.failure(), g.dir.space.forMetadata())
}

// hurryIfFull has retention applied and the free space measured now, if the disk is full.
func (g *diskGuard) hurryIfFull() {
	if g.full() {
		g.wake.Wake()
	}
}

// look measures the free space, and sees whether the directory is still there:
// files that are open can be written to after they have been removed.
func (g *diskGuard) look() {
	if _, err := g.dir.fs.Stat(g.dir.fs.PathJoin(g.dir.path, lockFile)); errors.Is(err, fs.ErrNotExist) {
		g.meta.fail(fmt.Errorf("%s %w", g.dir.name, errRemoved))
	}
	g.dir.space.holdBallast(roomNeeded)
	g.dir.space.measure()
}

// writeError makes an error of the file system one of the contract's.
func (g *diskGuard) writeError(err error) error {
	if vfs.IsNoSpaceError(err) {
		g.dir.space.setFull(true)
	} else {
		g.logged.Do(func() { g.dir.log.Error("disk write failed; the operation was rejected", cause(err)) })
	}
	return storageError(err)
}
