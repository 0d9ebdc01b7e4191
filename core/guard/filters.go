package guard

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/iggykafka/gateway/internal/requests/filtermem"
	"github.com/iggykafka/gateway/internal/requests/grace"
	"github.com/iggykafka/gateway/internal/util/fair"
	"github.com/iggykafka/gateway/internal/util/workmem"
)

// A record filter learns only as it decompresses and changes records how much memory it needs. If filters queued for
// the main budget, each request would hold a part of its memory and wait for the rest, until all were refused. So they
// have a share of half the budget with its own queues, in which one request can always proceed (package workmem).
//
// While a request holds some of that share, all its further reservations come from the share too. Otherwise it could
// wait for the main budget, which may be full of the frames of requests that wait for the share.

// filterWait limits one wait for the filters' share. The share cannot deadlock, so the limit can be generous: it is
// as long as clients wait for a response by default.
const filterWait = 30 * time.Second

func newFilterShare(main *fair.Semaphore, size int64) *workmem.Pool[string] {
	return workmem.New[string](workmem.Options{Size: size / 2, FreeRatio: 2, Parent: sparing{main, uploadReserve(size) / 2}})
}

// sparing charges the main budget only while a reserve stays free for requests without filters.
type sparing struct {
	*fair.Semaphore
	reserve int64
}

func (s sparing) TryAcquire(n int64) bool { return s.TryAcquireLeaving(n, s.reserve) }

// ForFilters returns the lease's access to the record filters' share of the budget.
func (l *Lease) ForFilters() filtermem.Memory { return filterLease{l} }

// filterLease implements filtermem.Queued, which documents its methods.
type filterLease struct{ *Lease }

var _ filtermem.Queued = filterLease{}

func (l filterLease) BlocksQueue() bool { return l.filtered.BlocksKey() }

func (l filterLease) TryReserve(queue string, n int64) bool {
	b := l.budget
	if b == nil || n <= 0 {
		return true
	}
	// Use the lease's uncharged allowance only if it covers the whole reservation. Otherwise keep it for later,
	// smaller reservations, which then need not wait.
	if n <= l.left {
		l.left -= n
		return true
	}
	if l.filtered == nil {
		l.filtered = b.filters.Claim()
	}
	if !l.filtered.TryGrow(queue, n) {
		return false
	}
	b.used.Add(n)
	return true
}

func (l filterLease) Reserve(ctx context.Context, queue string, n int64) error {
	if l.TryReserve(queue, n) {
		return nil
	}
	b := l.budget
	if total := l.held + l.filtered.Held() + n; total > b.onTime {
		return b.refuseTooLarge(total)
	}
	began := time.Now()
	ctx, end := grace.WithTimeout(ctx, filterWait)
	defer end()
	queued, err := l.filtered.Grow(ctx, queue, n)
	waited := time.Since(began)
	refused := errors.Is(err, context.DeadlineExceeded)
	if queued {
		b.RecordWait(waited, refused)
	}
	if refused {
		return fmt.Errorf("%w: clients send or fetch more than the record filters can process, and a request has waited for %v",
			ErrBudget, waited.Round(time.Millisecond))
	}
	if err != nil {
		return err
	}
	b.used.Add(n)
	return nil
}

// returnFiltered frees up to n bytes of the filters' share, and returns how many.
func (l *Lease) returnFiltered(n int64) int64 {
	freed := l.filtered.Shrink(n)
	if freed > 0 {
		l.budget.used.Add(-freed)
	}
	return freed
}

// leaveFilterShare moves up to keep bytes from the filters' share to the main budget, and frees the rest, so that
// filters do not wait for a client that reads slowly. It reports false if those bytes have to stay in the share.
func (l *Lease) leaveFilterShare(keep int64) bool {
	l.returnFiltered(l.filtered.Held() - keep)
	kept := l.filtered.Held()
	if kept == 0 {
		return true
	}
	if !l.budget.sem.TryAcquire(kept) {
		return false
	}
	l.hold(kept)
	l.returnFiltered(kept)
	return true
}
