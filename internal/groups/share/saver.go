package share

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/health/fullness"
	"github.com/iggykafka/gateway/internal/storage/format"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

const (
	// maxStoredBytes bounds the state of all share partitions. It is an eighth of the size at which
	// the Iggy backend's journal refuses new committed offsets.
	maxStoredBytes = 32 << 20
	// retryPause is the time between attempts after the store has failed.
	retryPause = 250 * time.Millisecond
)

// ErrStateLimit refuses a new share partition.
var ErrStateLimit = fmt.Errorf("the state of all share groups has reached %d MiB; delete unused share groups", maxStoredBytes>>20)

var errStopped = fmt.Errorf("%w: the gateway is shutting down", backend.ErrOutcomeUnknown)

// errMoved fails a commit that has stored all its changes but those of partitions that have moved.
var errMoved = fmt.Errorf("a share partition has moved: %w", backend.ErrNotLeader)

// Commit is one write to the store. It covers all changes since the previous write began, so many requests may wait for
// the same Commit.
type Commit struct {
	done chan struct{}
	err  error
}

func newCommit() *Commit { return &Commit{done: make(chan struct{})} }

func (c *Commit) finish(err error) {
	c.err = err
	close(c.done)
}

// Wait returns nil once the changes are stored. After an error they remain in effect, and are
// stored later unless the gateway stops or the partition moves first. A nil Commit has
// nothing to wait for.
func (c *Commit) Wait(ctx context.Context) error {
	if c == nil {
		return nil
	}
	select {
	case <-c.done:
		return c.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// saver writes the changed share partitions to the store, one write at a time. However many members acknowledge
// records, the store's queue therefore has at most one of the saver's writes.
type saver struct {
	store    backend.Entries
	encode   func(key) (value []byte, ok bool)
	log      *zap.Logger
	warnings rate.Sometimes
	wake     chan struct{}
	limit    int64

	// total is the sum of sizes, which has the estimated size of each stored entry.
	total atomic.Int64

	mu      sync.Mutex
	sizes   map[key]int
	dirty   map[key]struct{}
	next    *Commit
	stopped bool
}

func newSaver(store backend.Entries, encode func(key) ([]byte, bool), log *zap.Logger) *saver {
	return &saver{
		store: store, encode: encode, log: log, warnings: rate.Sometimes{Interval: time.Minute}, limit: maxStoredBytes,
		wake: make(chan struct{}, 1), sizes: map[key]int{}, dirty: map[key]struct{}{}, next: newCommit(),
	}
}

// loaded accounts for a stored value, or for its removal if it is nil.
func (s *saver) loaded(k key, value []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.total.Add(-int64(s.sizes[k]))
	delete(s.sizes, k)
	if value != nil {
		s.sizes[k] = storedSize(k, len(value))
		s.total.Add(int64(s.sizes[k]))
	}
}

// recount replaces the sizes of all stored values.
func (s *saver) recount(sizes map[key]int) {
	sizes, total := maps.Clone(sizes), 0
	for _, size := range sizes {
		total += size
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sizes = sizes
	s.total.Store(int64(total))
}

// storedSize estimates the bytes of an entry. The constant covers the rest of its name.
func storedSize(k key, value int) int { return 64 + len(k.group) + value }

// fits reports whether the stored state may grow by some bytes.
func (s *saver) fits(bytes int) bool { return s.total.Load()+int64(bytes) <= s.limit }

// Fullness implements fullness.Reporter.
func (s *saver) Fullness() fullness.Ratios {
	return fullness.Ratios{fullness.ShareGroups: fullness.Of(s.total.Load(), s.limit)}
}

// save returns the commit that will store the present state of some keys.
func (s *saver) save(keys ...key) *Commit {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.stopped {
		for _, k := range keys {
			s.dirty[k] = struct{}{}
		}
		signal(s.wake)
	}
	return s.next
}

// settle returns nil once each earlier change is either stored or will never be.
func (s *saver) settle(ctx context.Context) error {
	if err := s.save().Wait(ctx); !errors.Is(err, errMoved) {
		return err
	}
	return nil
}

func (s *saver) run(ctx context.Context) {
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.stopped = true
		s.next.finish(errStopped)
	}()
	for failed := false; ; {
		select {
		case <-s.wake:
		case <-ctx.Done():
			return
		}
		s.mu.Lock()
		keys, commit := s.dirty, s.next
		s.dirty, s.next = map[key]struct{}{}, newCommit()
		s.mu.Unlock()

		err := s.write(ctx, keys, failed)
		commit.finish(err)
		failed = err != nil && !errors.Is(err, errMoved)
		if failed {
			s.retry(ctx, keys, err)
		}
	}
}

func (s *saver) retry(ctx context.Context, keys map[key]struct{}, cause error) {
	if backoff.Sleep(ctx, retryPause) != nil {
		return
	}
	s.warnings.Do(func() { s.log.Warn("cannot store the state of share groups; retrying", zap.Error(cause)) })
	s.save(slices.Collect(maps.Keys(keys))...)
}

func (s *saver) write(ctx context.Context, keys map[key]struct{}, afterFailure bool) error {
	// A write that has failed may still take effect. A call without changes waits for its outcome, so that it cannot
	// overwrite this write.
	if afterFailure { // the failed write must not arrive after this one
		if err := s.store.ChangeEntries(ctx, format.KindSharePartition, nil); err != nil {
			return err
		}
	}
	var moved error
	err := writeEntries(ctx, s.store, func(yield func(key, []byte) bool) {
		for k := range keys {
			value, ok := s.encode(k)
			if !ok {
				moved = errMoved
				continue
			}
			s.loaded(k, value)
			if !yield(k, value) {
				return
			}
		}
	})
	return cmp.Or(err, moved)
}

// writeEntries stores values, and deletes those that are nil, in as few calls as it can.
func writeEntries(ctx context.Context, store backend.Entries, values iter.Seq2[key, []byte]) error {
	changes, size := map[string][]byte{}, 0
	for k, value := range values {
		name := k.name()
		size += len(name) + len(value)
		if size > backend.MaxEntries {
			if err := store.ChangeEntries(ctx, format.KindSharePartition, changes); err != nil {
				return err
			}
			changes, size = map[string][]byte{}, len(name)+len(value)
		}
		changes[name] = value
	}
	if len(changes) == 0 {
		return nil
	}
	return store.ChangeEntries(ctx, format.KindSharePartition, changes)
}
