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

// diskGuard decides whether a write may go ahead, and handles writes that have
// failed.
type diskGuard struct {
	dir  *dataDir
	meta *meta
	wake watch.Watcher // wakes the maintainer, the store's background goroutine

	logLimit rate.Sometimes // limits logging, because every append may fail
}

// full reports whether the last measurement or write found the disk full.
func (g *diskGuard) full() bool { return g.dir.space.full.Load() }

// room checks for disk capacity. It returns an error if new records and partitions must be rejected,
// because the disk is full or the metadata store has failed.
func (g *diskGuard) room() error {
	if g.full() {
		return g.dir.space.errBelow(metadataReserve)
	}
	return g.meta.failure()
}

// checkMetadataSpace returns an error if offset commits, group states and entries such as ACLs must be
// rejected. They are still accepted when the disk is too full for records, because records must
// leave metadataReserve bytes free for them.
func (g *diskGuard) checkMetadataSpace() error {
	return cmp.Or(g.meta.failure(), g.dir.space.checkMetadataFits())
}

// wakeIfFull wakes the background goroutine (maintainer) if the disk is full, so that it measures
// the free space and applies retention at once.
func (g *diskGuard) wakeIfFull() {
	if g.full() {
		g.wake.Wake()
	}
}

// checkDisk measures the free space, and checks that the directory still exists.
// Writes would not reveal its removal, because they still succeed on deleted open files.
func (g *diskGuard) checkDisk() {
	if _, err := g.dir.fs.Stat(g.dir.fs.PathJoin(g.dir.path, lockFile)); errors.Is(err, fs.ErrNotExist) {
		g.meta.fail(fmt.Errorf("%s %w", g.dir.name, errRemoved))
	}
	// The ballast file reserves disk space, and is deleted if another program fills the disk.
	// Growing it leaves at least metadataReserve bytes free.
	g.dir.space.growBallastFile(metadataReserve)
	g.dir.space.measure()
}

// writeError wraps a failed write in backend.ErrStorage. If the write ran out of
// space, it marks the disk as full. Otherwise it logs the error.
func (g *diskGuard) writeError(err error) error {
	if vfs.IsNoSpaceError(err) {
		g.dir.space.setFull(true)
	} else {
		g.logLimit.Do(func() { g.dir.log.Error("disk write failed; the operation was rejected", errorField(err)) })
	}
	return storageError(err)
}
