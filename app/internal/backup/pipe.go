package backup

import (
	"context"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/dustin/go-humanize"

	"github.com/iggykafka/gateway/app/internal/resources"
	"github.com/iggykafka/gateway/internal/storage/archive"
	"github.com/iggykafka/gateway/internal/storage/sizelimit"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// freeingTime is how long a file system may take to free the space of a deleted file.
const freeingTime = 2 * time.Second

// pipeGuard stops a backup that goes through a pipe to the store's own file system. Such an archive could fill the
// volume, and the size limit would then delete live records to make room for it.
//
// The command cannot see where a pipe leads, so the guard infers that from the free space. Little free space alone
// proves nothing: a nearly full volume needs backups too, and its store may grow meanwhile. So the guard stops the
// backup only if the free space is below the reserve, and files outside the store have also taken a quarter of the
// space that was free at the start.
type pipeGuard struct {
	volume    storeVolume
	reserve   int64 // the free space below which the guard looks for the cause
	allowance int64 // the space that files outside the store may take
	capacity  int64 // the free space plus the store's files, at the start
	// uncopied has the sizes of the segments that have yet to arrive. If the gateway deletes such a segment, its
	// space stays in use for the backup, and so still counts as the store's.
	uncopied map[string]int64
	// Listing a large store's files is slow. The guard lists them again only once the archive has grown to
	// dueWritten bytes, or the free space has fallen to dueFree, which is when the allowance may be used up.
	dueWritten, dueFree int64
}

// storeVolume measures a store and its file system.
type storeVolume interface {
	// space returns zeros if it is unknown.
	space() (free, total int64)
	// files returns the space that each file takes, by its path in the store.
	files() map[string]int64
}

func newPipeGuard(volume storeVolume) *pipeGuard {
	files := volume.files()
	free, total := volume.space()
	g := &pipeGuard{volume: volume, reserve: sizelimit.Reserve(total), allowance: max(free/4, stepSize), capacity: free + sum(files), uncopied: files}
	maps.DeleteFunc(g.uncopied, func(name string, _ int64) bool { return !archive.IsSegment(name) })
	return g
}

// copied is told of each segment that has arrived.
func (g *pipeGuard) copied(name string) { delete(g.uncopied, name) }

// check returns an error if the backup must give up.
func (g *pipeGuard) check(ctx context.Context, written int64) error {
	if !g.exceeded(written) {
		return nil
	}
	if err := backoff.Sleep(ctx, freeingTime); err != nil || !g.exceeded(written) {
		return err
	}
	return fmt.Errorf("the archive seems to fill the store's own file system, where less than %s is free: write it to another disk, and delete the partial file",
		humanize.IBytes(uint64(g.reserve)))
}

func (g *pipeGuard) exceeded(written int64) bool {
	free, total := g.volume.space()
	due := written >= g.dueWritten || free <= g.dueFree
	if total == 0 || free >= g.reserve || !due {
		return false
	}
	files := g.volume.files()
	for name, size := range g.uncopied {
		if _, exists := files[name]; !exists {
			files[name] = size
		}
	}
	takenByOthers := g.capacity - free - sum(files)
	left := g.allowance - takenByOthers
	g.dueWritten, g.dueFree = written+left, free-left
	return left <= 0
}

func sum(sizes map[string]int64) (total int64) {
	for _, size := range sizes {
		total += size
	}
	return total
}

// storeDir is the storeVolume of a directory's segments.
type storeDir string

func (d storeDir) topics() string { return filepath.Join(string(d), "topics") }

func (d storeDir) space() (free, total int64) {
	usage, _ := vfs.Default.GetDiskUsage(d.topics())
	return int64(usage.AvailBytes), int64(usage.TotalBytes)
}

func (d storeDir) files() map[string]int64 {
	root, sizes := os.DirFS(string(d)), map[string]int64{}
	for _, pattern := range []string{"meta/*", "topics/*/*"} {
		names, _ := fs.Glob(root, pattern) // only a bad pattern fails
		for _, name := range names {
			if info, err := fs.Stat(root, name); err == nil && resources.OnSameFileSystem(info, d.topics()) {
				sizes[name] = resources.Allocated(info)
			}
		}
	}
	return sizes
}
