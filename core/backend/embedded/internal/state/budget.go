package state

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/storeerr"
	"github.com/iggykafka/gateway/internal/health/cause"
	"github.com/iggykafka/gateway/internal/health/fullness"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// This file limits the total size of the offsets that consumer groups have committed.
//
// Measuring that size means scanning all offsets, which is too slow to do for each commit. The
// store therefore keeps an estimate that errs on the high side. Each commit adds to the estimate
// (it is "charged"), and nothing is subtracted when an offset is overwritten or deleted. When the
// estimate gets close to the limit, a background scan (a "recount") replaces it with the real size.
// A recount also runs every few minutes, because only its result shows how full the store is.

// MaxOffsetsBytes bounds the total size of committed offsets, keys and values, in
// bytes. Clients choose group names freely, so without expiry offsets could
// fill the disk. The limit holds about four million offsets, and equals that of
// the Iggy backend.
const MaxOffsetsBytes = 256 << 20

const (
	// nearLimitDivisor sets Budget.threshold, which is limit - limit/nearLimitDivisor.
	// Below the threshold, a commit is charged its full size, which needs no lookup. Above
	// it, a commit is charged only the bytes that it really adds, which requires reading the values
	// that it replaces. A group can thus update its existing offsets even when the limit is
	// reached.
	nearLimitDivisor = 16
	// recountPauseFactor is the pause after a recount, as a multiple of the recount's duration. It
	// limits recounts to about a tenth of a processor. It also determines how soon a store at the
	// limit notices that offsets were deleted.
	recountPauseFactor = 10
	// pauseAfterFailedRecount is the minimum pause after a failed recount.
	pauseAfterFailedRecount = time.Minute
	// routinePause is the minimum pause before a recount that no commit needs.
	routinePause = 2 * time.Minute
	// routinePauseFactor is like recountPauseFactor, and limits those recounts to 1% of a processor.
	routinePauseFactor = 100
	// routineCheckInterval is how often the store checks whether such a recount is due.
	routineCheckInterval = 15 * time.Second
)

// Budget holds the estimated size of the committed offsets, and decides whether a commit fits
// and when to recount. All sizes are in bytes. It is safe for concurrent use.
type Budget struct {
	limit int64
	// threshold is the estimate above which commits are charged only the bytes that they really
	// add; see nearLimitDivisor.
	threshold int64

	mu sync.Mutex // guards the fields below
	// estimate is the estimated size. It is at least the real size, except that a recount can miss
	// commits that are in flight when it begins. The real size is unknown at startup, so the
	// estimate starts at the threshold, which makes the first commit trigger a recount.
	estimate int64
	// counting is true while a recount runs.
	counting bool
	// counted is the size that the last recount found. It starts at -limit, which makes the halfway
	// point in recountDue zero, so that the first recount is due at once.
	counted int64
	// nextRecount is the earliest time of the next recount, so that a full store does not
	// recount continuously.
	nextRecount time.Time
	// nextRoutine is when a recount is due even if no commit needs one.
	nextRoutine time.Time
}

// NewBudget returns a budget of limit bytes. Until the first recount, it accepts a sixteenth of that.
func NewBudget(limit int64) *Budget {
	threshold := limit - limit/nearLimitDivisor
	return &Budget{limit: limit, threshold: threshold, estimate: threshold, counted: -limit}
}

// Counted reports whether a recount has finished and none is running.
func (b *Budget) Counted() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.counted >= 0 && !b.counting
}

// Fullness returns how much of the limit the last recount found in use, and nothing before the first.
func (b *Budget) Fullness() fullness.Ratios {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.counted < 0 {
		return nil
	}
	return fullness.Ratios{fullness.CommittedOffsets: fullness.Of(b.counted, b.limit)}
}

// refusal returns the error for a commit that does not fit. If the last recount found the store
// nearly full, the cause is not the size of this commit.
func (b *Budget) refusal() error {
	err := fmt.Errorf("%w: committed offsets have reached the limit of %d bytes, so commits for new groups or partitions "+
		"or with longer metadata are rejected; delete unused groups", backend.ErrTooLarge, b.limit)
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.counted >= b.threshold {
		return cause.BySharedLimit(err)
	}
	return err
}

// take charges a commit to the budget, and reports whether the commit fits. size is the total size
// of its keys and values. growth returns how many bytes it really adds, and is called only near the
// limit.
//
// A higher limit applies when a transaction commits offsets that were accepted earlier, so that the
// transaction can complete; see backend.OffsetLimitFor.
func (b *Budget) take(ctx context.Context, size int64, growth func() (int64, error)) (bool, error) {
	if b.add(size, b.threshold) {
		return true, nil
	}
	more, err := growth()
	if err != nil {
		return false, err
	}
	return more == 0 || b.add(more, backend.OffsetLimitFor(ctx, b.limit)), nil
}

// add adds n to the estimate, unless the sum would exceed limit. It reports whether it did.
func (b *Budget) add(n, limit int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.estimate+n > limit {
		return false
	}
	b.estimate += n
	return true
}

// recountDue reports whether a recount is needed. If it returns true, the caller must call recount.
// rejected says that the caller's commit did not fit.
//
// A recount is needed after a rejected commit, or when the estimate has reached the threshold and
// is more than halfway from the last recount's result to the limit. None is due while another runs,
// or during the pause after it.
func (b *Budget) recountDue(rejected bool) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	used := b.estimate
	if !rejected && used < b.threshold {
		return false
	}
	halfway := max(b.counted, b.counted+(b.limit-b.counted)/2)
	needed := rejected || used > halfway
	if b.counting || !needed || time.Now().Before(b.nextRecount) {
		return false
	}
	b.counting = true
	return true
}

// routineRecountDue reports whether the last recount is old. If it returns true, the caller must call recount.
func (b *Budget) routineRecountDue() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.counting || time.Now().Before(b.nextRoutine) {
		return false
	}
	b.counting = true
	return true
}

// Measure returns the used ratio of the limit, from a new call of count. That serves as a recount, unless one is
// running.
func (b *Budget) Measure(count func() (int64, error)) (used float64, _ error) {
	b.mu.Lock()
	running := b.counting
	b.counting = true
	b.mu.Unlock()
	measure := func() (int64, error) {
		size, err := count()
		used = fullness.Of(size, b.limit)
		return size, err
	}
	if running {
		_, err := measure()
		return used, err
	}
	err := b.recount(measure)
	return used, err
}

// recount calls count to measure the real size, and corrects the estimate with the result. Commits
// continue meanwhile.
func (b *Budget) recount(count func() (int64, error)) error {
	b.mu.Lock()
	before := b.estimate
	b.mu.Unlock()
	began := time.Now()
	actual, err := count()
	took := time.Since(began)
	wait := recountPauseFactor * took
	b.mu.Lock()
	defer b.mu.Unlock()
	if err != nil {
		wait = max(wait, pauseAfterFailedRecount)
	} else {
		b.estimate += actual - before // keeps the charges made during the count
		b.counted = actual
	}
	b.counting, b.nextRecount = false, time.Now().Add(wait)
	b.nextRoutine = time.Now().Add(max(routinePause, routinePauseFactor*took))
	return err
}

// CountOffsets returns the size of all committed offsets in bytes, or kv.ErrStopScan
// if quit is closed first.
func (o *Offsets) CountOffsets(quit <-chan struct{}) (size int64, err error) {
	err = o.meta.Scan(schema.PlainKey(schema.KeyOffset), func(key, value []byte) error {
		select {
		case <-quit:
			return kv.ErrStopScan
		default:
		}
		size += int64(len(key) + len(value))
		return nil
	})
	return size, err
}

// StartRoutineRecounts recounts every few minutes, until the store closes or reopens.
func (o *Offsets) StartRoutineRecounts() {
	budget := o.Budget
	o.tasks.Go(func() {
		tasks.Every(o.tasks.Context(), routineCheckInterval, func() bool {
			if budget.routineRecountDue() {
				o.recount(budget, o.CountOffsets)
			}
			return true
		})
	})
}

// recountOffsets starts a recount in a background goroutine.
func (o *Offsets) recountOffsets() {
	budget := o.Budget
	o.tasks.Go(func() { o.recount(budget, o.Counter) })
}

// recount gives up when the store closes or reopens.
func (o *Offsets) recount(budget *Budget, counter func(quit <-chan struct{}) (int64, error)) {
	err := budget.recount(func() (int64, error) { return counter(o.tasks.Context().Done()) })
	if err != nil && !errors.Is(err, kv.ErrStopScan) {
		o.log.Warn("cannot measure the size of committed offsets; will retry", storeerr.Field(err))
	}
}

// offsetChange is the key and new value of a committed offset. A nil value
// deletes it.
type offsetChange struct{ key, value []byte }

// admit returns an error if the disk is too full for a commit, or if the commit
// would grow the offsets beyond their limit. A commit grows them if it has a partition that is new
// to the group, or a longer metadata string than before.
func (o *Offsets) admit(ctx context.Context, changes []offsetChange) error {
	var size int64
	for _, c := range changes {
		if c.value != nil {
			size += int64(len(c.key) + len(c.value))
		}
	}
	if size == 0 {
		return nil // deletions need no capacity
	}
	if err := o.disk.CheckMetadataSpace(); err != nil {
		return err
	}
	fits, err := o.Budget.take(ctx, size, func() (int64, error) { return o.growth(changes) })
	if err != nil {
		return err
	}
	if o.Budget.recountDue(!fits) {
		o.recountOffsets()
	}
	if !fits {
		return o.Budget.refusal()
	}
	return nil
}

// growth returns the number of bytes that changes add to the committed offsets.
// It ignores deletions and values that shrink; the next recount sees those.
func (o *Offsets) growth(changes []offsetChange) (more int64, err error) {
	for _, c := range changes {
		if c.value == nil {
			continue
		}
		oldValue, err := o.meta.Get(c.key)
		if err != nil {
			return 0, err
		}
		if oldValue == nil {
			more += int64(len(c.key) + len(c.value))
		} else {
			more += max(0, int64(len(c.value)-len(oldValue)))
		}
	}
	return more, nil
}
