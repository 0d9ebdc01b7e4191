package schemas

import (
	"context"
	"runtime"

	"golang.org/x/sync/semaphore"
)

// largeSource is the size in bytes above which a schema with its references counts as large.
const largeSource = MaxBytes / 8

// A Gate limits how many callers parse schemas at once, because parsing is slow, and can take over a hundred times the
// memory of the text. It admits two to four callers, depending on the processors. At most one of them has a large
// schema, so small schemas never queue behind large ones.
type Gate struct{ all, large *semaphore.Weighted }

// NewGate returns a gate that nobody has entered.
func NewGate() *Gate {
	callers := min(max(runtime.GOMAXPROCS(0)/2, 2), 4)
	return &Gate{semaphore.NewWeighted(int64(callers)), semaphore.NewWeighted(1)}
}

// Do runs work that parses schemas of up to size bytes. It returns the error of work or of ctx.
func (g *Gate) Do(ctx context.Context, size int, work func() error) error {
	if size > largeSource {
		if err := g.large.Acquire(ctx, 1); err != nil {
			return err
		}
		defer g.large.Release(1)
	}
	if err := g.all.Acquire(ctx, 1); err != nil {
		return err
	}
	defer g.all.Release(1)
	return work()
}

// SourceSize returns the size in bytes of a schema with its references.
func SourceSize(text string, references []Reference) int {
	size := len(text)
	for _, r := range references {
		size += len(r.Text)
	}
	return size
}
