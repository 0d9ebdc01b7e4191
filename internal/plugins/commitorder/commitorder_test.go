package commitorder

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/requests"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// committer is a backend with only CommitOffsets. The tests commit one offset at a time.
type committer struct {
	backend.Offsets
	commit commitFunc
}

type commitFunc func(ctx context.Context, offset int64) error

func (c committer) CommitOffsets(ctx context.Context, _ string, commits []backend.Commit) error {
	return c.commit(ctx, commits[0].Offset)
}

func commitsOf(offset int64) []backend.Commit {
	return []backend.Commit{{CommittedOffset: backend.CommittedOffset{Offset: offset}}}
}

// scene is a connection and a store. The store syncs once a second, and reports the results of a sync in random order.
type scene struct {
	t          *testing.T
	decorators []*Decorator
	log        *zap.Logger
	stalls     *observer.ObservedLogs

	mu      sync.Mutex
	random  *rand.Rand
	written []int64
	syncs   map[time.Time]bool
	failing map[int64]bool // the next write of these offsets fails after it was queued
}

func run(t *testing.T, seed uint64, test func(*scene)) {
	synctest.Test(t, func(t *testing.T) {
		s := &scene{t: t, random: rand.New(rand.NewPCG(seed, 1)), syncs: map[time.Time]bool{}, failing: map[int64]bool{}} // #nosec G404 -- a seeded test
		core, stalls := observer.New(zap.WarnLevel)
		s.log, s.stalls = zap.New(core), stalls
		test(s)
		for _, d := range s.decorators {
			require.Empty(t, d.order.last)
		}
	})
}

func (s *scene) store(ctx context.Context, offset int64) (err error) {
	s.mu.Lock()
	synced := time.Now().Truncate(time.Second).Add(time.Second)
	s.syncs[synced] = true
	wakes := synced.Add(time.Duration(s.random.IntN(1000)))
	if s.failing[offset] {
		err = backend.ErrUnavailable
	} else {
		s.written = append(s.written, offset)
	}
	delete(s.failing, offset)
	s.mu.Unlock()
	backend.Queued(ctx)
	time.Sleep(time.Until(wakes))
	return err
}

func (s *scene) decorate(inner commitFunc, decorator func(next commitFunc) commitFunc) commitFunc {
	d := NewDecorator(s.log)
	s.decorators = append(s.decorators, d)
	outer := decorator(func(ctx context.Context, offset int64) error {
		return d.Write(ctx, committer{commit: inner}, "g", commitsOf(offset))
	})
	return func(ctx context.Context, offset int64) error {
		return d.Enter(ctx, committer{commit: outer}, "g", commitsOf(offset))
	}
}

// pipeline commits the offsets from 0 to n-1 as the server would, with at most ten in flight.
func (s *scene) pipeline(n int, commit commitFunc) []error {
	errs, slots := make([]error, n), make(chan struct{}, 10)
	var all sync.WaitGroup
	for i := range n {
		slots <- struct{}{}
		next := make(chan struct{}, 2)
		all.Go(func() {
			ended := false
			ctx := backend.WithQueued(requests.WithConnection(s.t.Context(), 1), func() {
				if ended || len(next) > 0 {
					s.t.Error("Queued was called twice, or after the commit has ended")
				}
				next <- struct{}{}
			})
			errs[i] = commit(ctx, int64(i))
			ended = true
			next <- struct{}{}
			<-slots
		})
		<-next
	}
	all.Wait()
	return errs
}

func retrying(next commitFunc) commitFunc {
	return func(ctx context.Context, offset int64) error {
		if next(ctx, offset) == nil {
			return nil
		}
		return next(ctx, offset)
	}
}

// retryingLate retries after the commits behind it have stopped waiting.
func retryingLate(next commitFunc) commitFunc {
	return func(ctx context.Context, offset int64) error {
		if next(ctx, offset) == nil {
			return nil
		}
		time.Sleep(2 * stallTimeout)
		return next(ctx, offset)
	}
}

func passing(next commitFunc) commitFunc { return next }

// locking holds a lock during each call. The lock is a channel, because the clock stands still during a wait for a mutex.
func locking(next commitFunc) commitFunc {
	lock := make(chan struct{}, 1)
	return func(ctx context.Context, offset int64) error {
		lock <- struct{}{}
		defer func() { <-lock }()
		return next(ctx, offset)
	}
}

func twice(next commitFunc) commitFunc {
	return func(ctx context.Context, offset int64) error {
		return errors.Join(next(ctx, offset), next(ctx, offset))
	}
}

func inGoroutine(next commitFunc) commitFunc {
	return func(ctx context.Context, offset int64) error {
		result := make(chan error)
		go func() { result <- next(ctx, offset) }()
		return <-result
	}
}

func TestPluginGetsResultsInOrder(t *testing.T) {
	for _, kind := range []string{"decorator", "middleware"} {
		run(t, 1, func(s *scene) {
			var copied []int64 // without a lock
			copying := func(next commitFunc) commitFunc {
				return func(ctx context.Context, offset int64) error {
					defer func() { copied = append(copied, offset) }()
					return next(ctx, offset)
				}
			}
			commit := s.decorate(s.store, copying)
			if kind == "middleware" {
				order := New(s.log)
				commit = func(ctx context.Context, offset int64) error {
					c := order.Enter(ctx)
					defer c.Leave()
					return copying(func(ctx context.Context, offset int64) error {
						return c.Next(func() error { return s.store(ctx, offset) })
					})(ctx, offset)
				}
			}
			require.NoError(s.t, errors.Join(s.pipeline(30, commit)...))
			require.Len(s.t, copied, 30)
			require.IsIncreasing(s.t, copied, kind)
			require.Equal(s.t, copied, s.written)
			require.Len(s.t, s.syncs, 3, kind)
		})
	}
}

func TestNoWriteOvertakesAnAcknowledgedCommit(t *testing.T) {
	kinds := []func(commitFunc) commitFunc{retrying, retryingLate, passing, locking, twice, inGoroutine}
	for seed := range uint64(200) {
		run(t, seed, func(s *scene) {
			commit := commitFunc(s.store)
			for range 1 + s.random.IntN(3) {
				commit = s.decorate(commit, kinds[s.random.IntN(len(kinds))])
			}
			for range 3 {
				s.failing[s.random.Int64N(25)] = true
			}
			acknowledged := map[int64]int{} // the number of writes at that time
			s.pipeline(25, func(ctx context.Context, offset int64) error {
				err := commit(ctx, offset)
				s.mu.Lock()
				defer s.mu.Unlock()
				if err == nil {
					acknowledged[offset] = len(s.written)
				}
				return err
			})
			require.NotEmpty(s.t, acknowledged)
			for offset, writes := range acknowledged {
				require.GreaterOrEqual(s.t, slices.Min(s.written[writes-1:]), offset, "seed %d: %v", seed, s.written)
			}
		})
	}
}

func TestCommitsShareSyncsAgainAfterARetry(t *testing.T) {
	run(t, 1, func(s *scene) {
		s.failing[0] = true
		require.NoError(s.t, errors.Join(s.pipeline(110, s.decorate(s.store, retrying))...))
		require.Len(s.t, s.syncs, 1+10+10, "the first ten together, those again one at a time, and ten times ten")
	})
}

func TestAnotherCallOfADecoratorDoesNotLetTheNextCommitBegin(t *testing.T) {
	run(t, 1, func(s *scene) {
		s.pipeline(5, s.decorate(s.store, func(next commitFunc) commitFunc {
			return func(ctx context.Context, offset int64) error {
				backend.Queued(ctx) // as an Append does
				time.Sleep(time.Duration(5-offset) * time.Millisecond)
				return next(ctx, offset)
			}
		}))
		require.Equal(s.t, []int64{0, 1, 2, 3, 4}, s.written)
	})
}

func TestDecoratorMayWriteAfterItHasReturned(t *testing.T) {
	run(t, 1, func(s *scene) {
		var background sync.WaitGroup
		s.pipeline(1, s.decorate(s.store, func(next commitFunc) commitFunc {
			return func(ctx context.Context, offset int64) error {
				background.Go(func() {
					time.Sleep(time.Second)
					_ = next(ctx, offset)
				})
				return nil
			}
		}))
		background.Wait()
		require.Equal(s.t, []int64{0}, s.written)
	})
}

func TestDecoratorMayCallItself(t *testing.T) {
	run(t, 1, func(s *scene) {
		var commit commitFunc
		commit = s.decorate(s.store, func(next commitFunc) commitFunc {
			return func(ctx context.Context, offset int64) error {
				if err := next(ctx, offset); err != nil || offset > 0 {
					return err
				}
				return commit(ctx, 1)
			}
		})
		require.NoError(s.t, s.pipeline(1, commit)[0])
		require.Equal(s.t, []int64{0, 1}, s.written)
	})
}

// lockingTwice holds a lock during each call, and takes it again afterwards.
func lockingTwice(next commitFunc) commitFunc {
	locked := locking(func(ctx context.Context, offset int64) error {
		if offset < 0 {
			return nil
		}
		return next(ctx, offset)
	})
	return func(ctx context.Context, offset int64) error {
		return errors.Join(locked(ctx, offset), locked(ctx, -1))
	}
}

func TestPluginThatLocksTwiceDoesNotHang(t *testing.T) {
	run(t, 1, func(s *scene) {
		require.NoError(s.t, errors.Join(s.pipeline(10, s.decorate(s.store, lockingTwice))...))
		require.Equal(s.t, []int64{0, 1, 2, 3, 4, 5, 6, 7, 8, 9}, s.written)
		require.Equal(s.t, 1, s.stalls.FilterField(zap.Duration("waited", lockTimeout)).Len())
	})
}

func TestPluginThatLocksTwiceStallsLessAndLessOften(t *testing.T) {
	run(t, 1, func(s *scene) {
		const commitsInAnHour = 3600 // each has a sync of its own
		require.NoError(s.t, errors.Join(s.pipeline(commitsInAnHour, s.decorate(s.store, lockingTwice))...))
		require.IsIncreasing(s.t, s.written)
		require.Equal(s.t, 4, s.stalls.Len(), "at the start, and after 1, 4 and 16 more minutes")
	})
}

func TestSlowPluginFailsNoCommit(t *testing.T) {
	for delay, stalls := range map[time.Duration]int{2 * lockTimeout: 0, 20 * stallTimeout: 1} {
		run(t, 1, func(s *scene) {
			copied := make(chan int64, 20)
			commit := s.decorate(s.store, func(next commitFunc) commitFunc {
				return func(ctx context.Context, offset int64) error {
					err := next(ctx, offset)
					if offset == 3 {
						time.Sleep(delay)
					}
					copied <- offset
					return err
				}
			})
			require.NoError(s.t, errors.Join(s.pipeline(cap(copied), commit)...))
			require.Equal(s.t, stalls, s.stalls.Len())
			require.IsIncreasing(s.t, s.written)
			if stalls == 0 {
				for _, offset := range s.written {
					require.Equal(s.t, offset, <-copied)
				}
			}
		})
	}
}

func TestCommitThatArrivesAfterTheSyncWaitsForASlowPlugin(t *testing.T) {
	run(t, 1, func(s *scene) {
		var copied []int64
		commit := s.decorate(s.store, func(next commitFunc) commitFunc {
			return func(ctx context.Context, offset int64) error {
				defer func() { copied = append(copied, offset) }()
				defer time.Sleep(time.Duration(1-offset) * 2 * stallTimeout)
				return next(ctx, offset)
			}
		})
		errs := s.pipeline(2, func(ctx context.Context, offset int64) error {
			time.Sleep(time.Duration(offset) * 2 * time.Second)
			return commit(ctx, offset)
		})
		require.NoError(s.t, errors.Join(errs...))
		require.Equal(s.t, []int64{0, 1}, copied)
	})
}

func TestRetryWithAnotherContextReplacesNoLaterCommit(t *testing.T) {
	run(t, 1, func(s *scene) {
		s.failing[1] = true
		commit := s.decorate(s.store, func(next commitFunc) commitFunc {
			return func(ctx context.Context, offset int64) error {
				if next(ctx, offset) == nil {
					return nil
				}
				return next(context.Background(), offset)
			}
		})
		require.NoError(s.t, errors.Join(s.pipeline(4, commit)...))
		require.Equal(s.t, []int64{0, 2, 3, 1, 2, 3}, s.written)
	})
}
