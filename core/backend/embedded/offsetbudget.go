package embedded

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/iggykafka/gateway/core/backend"
)

// maxOffsets bounds the total size of committed offsets, keys and values, in
// bytes. Clients choose group names freely, so without expiry offsets could
// fill the disk. The limit holds about four million offsets, and equals that of
// the Iggy backend.
const maxOffsets = 256 << 20

const (
	// nearShare defines the last 1/nearShare of the limit as near it. There a
	// commit is charged only for its net growth, which requires looking up the
	// values that it replaces. Below, it is charged for its full size, which needs
	// no lookup.
	nearShare = 16
	// countShare is the pause after a recount, as a multiple of the recount's
	// duration. It limits recounts to about a tenth of a processor, and determines
	// how soon a full store notices that offsets were deleted.
	countShare = 10
	// countAfterError is the minimum pause after a failed recount.
	countAfterError = time.Minute
)

// offsetBudget enforces the limit on the size of committed offsets. It keeps a
// running estimate. When that nears the limit, the real size is recounted in
// the background while commits continue. Deleted offsets free capacity at the
// next recount.
type offsetBudget struct {
	limit int64
	// near is the usage above which commits are charged only for their net growth.
	near int64
	// used is an upper bound on the size in bytes, except that it can miss commits
	// that are in flight when a recount begins. It starts at near, so until the
	// first recount only the capacity above near is available.
	used atomic.Int64

	mu       sync.Mutex
	counting bool
	// counted is the result of the last recount.
	counted int64
	// next is the earliest time of the next recount, so that a full store does not
	// recount continuously.
	next time.Time
}

func newOffsetBudget(limit int64) *offsetBudget {
	r := &offsetBudget{limit: limit, near: limit - limit/nearShare, counted: -limit}
	r.used.Store(r.near)
	return r
}

// take charges a commit to the budget, and reports whether it fits. size is the
// number of bytes that it writes, and growth returns its net growth.
func (r *offsetBudget) take(ctx context.Context, size int64, growth func() (int64, error)) (bool, error) {
	if r.add(size, r.near) {
		return true, nil
	}
	more, err := growth()
	if err != nil {
		return false, err
	}
	return more == 0 || r.add(more, backend.OffsetLimitFor(ctx, r.limit)), nil
}

func (r *offsetBudget) add(n, limit int64) bool {
	for {
		used := r.used.Load()
		if used+n > limit {
			return false
		}
		if r.used.CompareAndSwap(used, used+n) {
			return true
		}
	}
}

// due reports whether the caller must start a recount. One is due after a
// rejected commit, or when usage is near the limit and has consumed over half
// of the capacity that the last recount left.
func (r *offsetBudget) due(refused bool) bool {
	used := r.used.Load()
	if !refused && used < r.near {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	half := max(r.counted, r.counted+(r.limit-r.counted)/2)
	if r.counting || !refused && used <= half || time.Now().Before(r.next) {
		return false
	}
	r.counting = true
	return true
}

// recount corrects used with the real size, which count returns. Commits
// continue meanwhile.
func (r *offsetBudget) recount(count func() (int64, error)) error {
	before, began := r.used.Load(), time.Now()
	there, err := count()
	wait := countShare * time.Since(began)
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		wait = max(wait, countAfterError)
	} else {
		r.used.Add(there - before) // keeps the charges made during the count
		r.counted = there
	}
	r.counting, r.next = false, time.Now().Add(wait)
	return err
}

// countOffsets returns the size of all committed offsets in bytes, or errEnough
// if quit is closed first.
func (o *offsetStore) countOffsets(quit <-chan struct{}) (size int64, err error) {
	err = o.meta.scan(plainKey(keyOffset), func(key, value []byte) error {
		select {
		case <-quit:
			return errEnough
		default:
		}
		size += int64(len(key) + len(value))
		return nil
	})
	return size, err
}

// recountOffsets starts a recount in the background, which stops with the
// maintainer. The caller holds Store.life.
func (o *offsetStore) recountOffsets() {
	room := o.room
	o.tasks.Go(func() {
		err := room.recount(func() (int64, error) { return o.counter(o.tasks.ctx.Done()) })
		if err != nil && !errors.Is(err, errEnough) {
			o.log.Warn("cannot measure the size of committed offsets; will retry", cause(err))
		}
	})
}

// offsetChange is the key and new value of a committed offset. A nil value
// deletes it.
type offsetChange struct{ key, value []byte }

// admit returns an error if the disk is too full for a commit, or if the commit
// would grow the offsets beyond their limit. They grow with a partition that is
// new to the group, or with longer metadata.
func (o *offsetStore) admit(ctx context.Context, changes []offsetChange) error {
	var size int64
	for _, c := range changes {
		if c.value != nil {
			size += int64(len(c.key) + len(c.value))
		}
	}
	if size == 0 {
		return nil // deletions need no capacity
	}
	if err := o.disk.roomForMetadata(); err != nil {
		return err
	}
	room, err := o.room.take(ctx, size, func() (int64, error) { return o.growth(changes) })
	if err != nil {
		return err
	}
	if o.room.due(!room) {
		o.recountOffsets()
	}
	if !room {
		return fmt.Errorf("%w: committed offsets have reached the limit of %d bytes, so commits for new groups or partitions "+
			"or with longer metadata are rejected; delete unused groups", backend.ErrTooLarge, o.room.limit)
	}
	return nil
}

// growth returns the number of bytes that changes add to the committed offsets.
// It ignores deletions and values that shrink; the next recount sees those.
func (o *offsetStore) growth(changes []offsetChange) (more int64, err error) {
	for _, c := range changes {
		if c.value == nil {
			continue
		}
		before, err := o.meta.get(c.key)
		if err != nil {
			return 0, err
		}
		if before == nil {
			more += int64(len(c.key) + len(c.value))
		} else {
			more += max(0, int64(len(c.value)-len(before)))
		}
	}
	return more, nil
}
