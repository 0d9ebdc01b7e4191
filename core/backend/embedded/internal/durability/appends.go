package durability

import (
	"context"
	"sync"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/wal"
)

// Appends are the writes of one request.
type Appends struct {
	Count int
	// Size returns the bytes of one. It is nil for markers and the gateway's own records, which are not
	// admitted, so that they get their turn when producers overload the volume.
	Size func(i int) int64
	// Write writes one, and returns what its acknowledgement must wait for, or nil.
	Write func(i int) Waiter
	// Fail takes the error of one that was not admitted or not synced. Calls for different ones may overlap.
	Fail func(i int, err error)
}

// Run writes the appends in their order, as the mode admits them, and waits until they are durable.
//
// A large request is admitted in parts, so that others get their turns in between. Each part but the
// last is awaited in the background, because the next may need the room that it gives back.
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
