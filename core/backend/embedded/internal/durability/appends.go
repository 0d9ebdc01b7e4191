package durability

import (
	"context"
	"sync"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/wal"
)

// Appends is the batches of one request, which the functions below identify by their index.
type Appends struct {
	Count int
	// Size returns the size of a batch in bytes. It is nil for transaction markers and the gateway's own records.
	// Those skip admission, so that they are written even while producers overload the volume.
	Size func(i int) int64
	// Write writes a batch, and returns what its acknowledgement must wait for, or nil.
	Write func(i int) Waiter
	// Fail is called for a batch that was not admitted, or whose sync has failed. Calls for different batches may
	// overlap.
	Fail func(i int, err error)
}

// Run writes the appends in their order, as the mode admits them, and waits until they are durable.
//
// A large request is admitted in parts, so that other requests get their turns in between. A part keeps its permit
// until it is synced, and the next part may need that capacity. So each part but the last is awaited in the
// background.
func (a Appends) Run(ctx context.Context, mode Mode) {
	var earlier sync.WaitGroup
	defer earlier.Wait()
	waits := false
	admit := mode.Admit
	for next := 0; next < a.Count; {
		p := a.writePart(ctx, admit, next)
		next = p.end
		admit = p.permit.AdmitNext
		waits = waits || len(p.syncs) > 0
		if next < a.Count {
			earlier.Go(func() { a.awaitPart(ctx, p) })
			continue
		}
		if waits {
			// The batches are written in order, so the connection's next Produce request may begin.
			backend.Queued(ctx)
		}
		a.awaitPart(ctx, p)
	}
}

// part is consecutive appends that were admitted together.
type part struct {
	end     int // the index that follows them
	permit  wal.Permit
	syncs   []Waiter
	waiting []int // for each of those, the index of its append
}

// admitter is Mode.Admit for a request's first part, and wal.Permit.AdmitNext for the others.
type admitter func(ctx context.Context, n int, size func(i int) int64) (_ wal.Permit, count int, _ error)

// writePart waits for the admission of the appends from the index first on, and writes those that are admitted. If
// admission fails, all remaining appends fail.
func (a Appends) writePart(ctx context.Context, admit admitter, first int) part {
	p := part{end: a.Count}
	if a.Size != nil {
		permit, count, err := admit(ctx, a.Count-first, func(i int) int64 { return a.Size(first + i) })
		if err != nil {
			for i := first; i < a.Count; i++ {
				a.Fail(i, err)
			}
			return p
		}
		p = part{end: first + count, permit: permit}
	}
	for i := first; i < p.end; i++ {
		if pending := a.Write(i); pending != nil {
			p.syncs = append(p.syncs, pending)
			p.waiting = append(p.waiting, i)
		}
	}
	p.permit.Written()
	return p
}

// awaitPart waits for the syncs of a part, and then releases its permit.
func (a Appends) awaitPart(ctx context.Context, p part) {
	var stored int64
	for k, err := range Await(ctx, p.syncs) {
		if err != nil {
			a.Fail(p.waiting[k], err)
		} else if a.Size != nil {
			stored += a.Size(p.waiting[k])
		}
	}
	p.permit.Release(stored)
}
