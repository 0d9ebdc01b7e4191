package backup

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/dustin/go-humanize"

	"github.com/iggykafka/gateway/app/internal/resources"
)

const (
	// keepFree is the space that an archive must leave on the store's file system. The size limit deletes
	// live records to keep up to half of that free.
	keepFree = 2 << 30
	// stepSize is the number of bytes between two checks of that space.
	stepSize = 4 << 20
)

// output is where an archive goes. It fails before the archive takes space that the store needs.
type output struct {
	ctx      context.Context
	to       io.Writer
	file     *os.File // to, if that is a regular file
	shared   string   // a directory of the store on the file's file system, if there is one
	progress func(written, total int64)

	written, total int64
	stepped        int64 // written at the last step
	err            error // the first one, which a buffered reader may drop
}

func newOutput(ctx context.Context, r Request, to io.Writer) *output {
	o := &output{ctx: ctx, to: to, progress: r.Progress}
	file, _ := to.(*os.File)
	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return o
	}
	o.file = file
	for _, name := range []string{".", "meta", "topics"} { // each may be on another disk
		if dir := filepath.Join(r.Dir, name); resources.OnSameFileSystem(info, dir) {
			o.shared = dir
		}
	}
	return o
}

// expect takes the size of the whole archive.
func (o *output) expect(total int64) error {
	o.total = total
	return o.checkSpace()
}

func (o *output) Write(b []byte) (n int, _ error) {
	if o.err != nil {
		return 0, o.err
	}
	n, o.err = interruptibly(o.ctx, o.to.Write, b)
	o.written += int64(n)
	o.progress(o.written, o.total)
	if o.err == nil && o.written-o.stepped >= stepSize {
		o.stepped = o.written
		o.err = o.checkSpace()
	}
	return n, o.err
}

func (o *output) checkSpace() error {
	if o.shared == "" {
		return nil
	}
	usage, err := vfs.Default.GetDiskUsage(o.shared)
	if err != nil {
		return fmt.Errorf("cannot measure the free space of %s: %w", o.shared, err)
	}
	if usage.AvailBytes < uint64(max(o.total-o.written, 0)+keepFree) {
		return fmt.Errorf("the archive of %s would leave less than %s free on the store's own file system: write it to another one",
			humanize.IBytes(uint64(o.total)), humanize.IBytes(keepFree))
	}
	return nil
}

func (o *output) sync() error {
	if o.err != nil || o.file == nil {
		return o.err
	}
	return o.file.Sync()
}
