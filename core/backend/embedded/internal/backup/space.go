package backup

import (
	"fmt"
	"io"

	"github.com/dustin/go-humanize"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
	"github.com/iggykafka/gateway/internal/storage/sizelimit"
)

// spaceGuard stops a restore before it fills the volume, which a running gateway may share. An archive that is larger
// than the free space is not refused at once, because the volume may compress it. Instead, the free space is then
// checked before each write.
type spaceGuard struct {
	dir *volume.Dir
	// tooLarge is nil if the archive fits as it is. If the free space is unknown, it is nil too, and the writes find out.
	tooLarge error
}

func newSpaceGuard(dir *volume.Dir, size int64) spaceGuard {
	g := spaceGuard{dir: dir}
	usage, err := dir.FS.GetDiskUsage(dir.Join(volume.TopicsDir))
	if err == nil && usage.TotalBytes > 0 && usage.AvailBytes < uint64(size) {
		g.tooLarge = fmt.Errorf("the archive has %s, but only %s is free in %s", humanize.IBytes(uint64(size)), humanize.IBytes(usage.AvailBytes), dir.Name)
	}
	return g
}

// check returns an error if the next write must not be made.
func (g spaceGuard) check() error {
	if g.tooLarge == nil || g.aboveReserve() {
		return nil
	}
	// A volume that compresses counts unwritten data at its full size. So sync, and measure again.
	if err := g.dir.SyncFiles(); err != nil || g.aboveReserve() {
		return err
	}
	return g.tooLarge
}

func (g spaceGuard) aboveReserve() bool {
	usage, err := g.dir.FS.GetDiskUsage(g.dir.Join(volume.TopicsDir))
	return err == nil && int64(usage.AvailBytes) >= sizelimit.Reserve(int64(usage.TotalBytes))+writeSize
}

// guardedWriter checks the space before each write.
type guardedWriter struct {
	to    io.Writer
	space spaceGuard
}

func (w guardedWriter) Write(b []byte) (int, error) {
	if err := w.space.check(); err != nil {
		return 0, err
	}
	return w.to.Write(b)
}
