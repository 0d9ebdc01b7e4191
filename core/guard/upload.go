package guard

import (
	"context"
	"time"

	"github.com/iggykafka/gateway/internal/requests/grace"
	"github.com/iggykafka/gateway/internal/util/fair"
)

// An upload is a large Produce request that is still arriving. It reserves its memory in steps, as its bytes come,
// so that announcing a size takes little from others. Uploads may fill most of the budget, and two rules keep
// that from doing harm.
//
// First, uploads get only memory that no other request waits for, and always leave a part of the main budget free:
// the reserve. A request that has arrived thus gets the memory to be decompressed and to finish, consumers go on
// fetching, and no slow upload is disconnected to make room for another.
//
// Second, uploads must not deadlock. Without a limit, a thousand uploads could each get half of their memory, and
// wait for the other half until all are refused. So the uploads that have only a part of their memory may together
// hold half of the budget, less the reserve. Once that allowance (Budget.partial) is used up, an upload has to
// reserve all of its remaining bytes in one step.

// maxUploadReserve is enough for several decoders and Fetch responses. One LZ4 decoder can take 8 MiB.
const maxUploadReserve = 64 << 20

// uploadReserve returns how many bytes of a main budget uploads leave free.
func uploadReserve(budget int64) int64 { return min(budget/4, maxUploadReserve) }

// upload is the state of a lease between BeginUpload and EndUpload.
type upload struct {
	wait   time.Duration
	waited func(time.Duration)
	place  *fair.Place // its position in the queue for memory, which it keeps from one step to the next

	unreserved int64 // the bytes of the request that are still to be reserved
	held       int64 // what it has reserved; Budget.arriving is the sum for all uploads
	partial    int64 // what it has taken of the allowance for uploads that will reserve more
}

// BeginUpload marks the lease's request as a Produce request of size bytes that is still arriving. Until
// [Lease.EndUpload], each reservation queues behind all other requests, and may wait for the duration wait. After a
// wait, waited is called with its duration.
//
// A request that is too large to fit beside the uploads' reserve is not treated as an upload, because it could never
// get its memory. It waits like any other request.
func (l *Lease) BeginUpload(size int64, wait time.Duration, waited func(time.Duration)) {
	b := l.budget
	if b == nil {
		return
	}
	mainBudget := b.onTime
	if size > mainBudget-uploadReserve(mainBudget) {
		return
	}
	// Each lease has a small allowance that is not charged to the budget. l.left is its unused part.
	l.upload = &upload{wait: wait, waited: waited, place: b.sem.Place(size), unreserved: size - l.left}
}

// EndUpload says that the request has arrived, or never will. It does nothing without BeginUpload.
func (l *Lease) EndUpload() {
	if l.upload == nil {
		return
	}
	l.releasePartial()
	l.budget.arriving.Add(-l.upload.held)
	l.upload = nil
}

// reserveStep is Reserve for an upload.
func (l *Lease) reserveStep(ctx context.Context, n int64) error {
	b, u := l.budget, l.upload
	if u.unreserved <= 0 { // an earlier step has taken the rest
		return nil
	}
	if n < u.unreserved && b.partial.TryAcquire(n) {
		u.partial += n
	} else {
		n = u.unreserved
	}
	if err := l.charge(ctx, n); err != nil {
		return err
	}
	u.unreserved -= n
	u.held += n
	b.arriving.Add(n)
	if u.unreserved == 0 {
		l.releasePartial()
	}
	return nil
}

func (l *Lease) releasePartial() {
	if u := l.upload; u.partial > 0 {
		l.budget.partial.Release(u.partial)
		u.partial = 0
	}
}

// await waits for n bytes of the main budget.
func (u *upload) await(ctx context.Context, sem *fair.Semaphore, n int64) error {
	began := time.Now()
	ctx, end := grace.WithTimeout(ctx, u.wait)
	defer end()
	err := sem.AcquireSpare(ctx, u.place, n)
	u.waited(time.Since(began))
	return err
}
