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
	"github.com/iggykafka/gateway/internal/storage/archive"
	"github.com/iggykafka/gateway/internal/storage/sizelimit"
)

const (
	// keepFree is the free space that must remain after the archive, if that is written to the store's file system.
	keepFree = sizelimit.MaxReserve
	// stepSize is the number of bytes between two checks of that space.
	stepSize = 4 << 20
)

// output is where an archive goes. It fails before the archive takes space that the store needs.
type output struct {
	ctx      context.Context
	to       io.Writer
	file     *os.File   // the same as to if that is a regular file, and otherwise nil
	shared   string     // a directory of the store on the same file system as file, or ""
	pipe     *pipeGuard // nil if to is a regular file
	stall    *StallNotice
	progress func(written, total int64)

	written, total int64
	stepped        int64 // the value of written at the last check of the space
	err            error // the first error; it is kept because the archive's buffered reader may drop it
}

func newOutput(ctx context.Context, r Request, to io.Writer) *output {
	o := &output{ctx: ctx, to: to, stall: r.Stall, progress: r.Progress}
	file, _ := to.(*os.File)
	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() {
		o.pipe = newPipeGuard(storeDir(r.Dir))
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
	o.stall.await(forTarget)
	n, o.err = interruptibly(o.ctx, o.to.Write, b)
	o.stall.await(forStore)
	o.written += int64(n)
	o.progress(o.written, o.total)
	if o.err == nil && o.written-o.stepped >= stepSize {
		o.stepped = o.written
		o.err = o.checkSpace()
	}
	return n, o.err
}

// AddKey implements archive.Sink.
func (*output) AddKey(_, _ []byte) error { return nil }

// AddSegment implements archive.Sink. The archive's bytes reach the output through Write, so AddSegment only tells
// the pipe guard that the segment has arrived.
func (o *output) AddSegment(s archive.Segment, content io.Reader) error {
	_, err := io.Copy(io.Discard, content)
	if o.pipe != nil {
		o.pipe.copied(s.Name)
	}
	return err
}

func (o *output) checkSpace() error {
	if o.pipe != nil {
		return o.pipe.check(o.ctx, o.written)
	}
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
	o.stall.await(forTarget)
	return o.file.Sync()
}
