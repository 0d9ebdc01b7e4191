// Package entrysync keeps an in-memory copy of the backend's entries of one kind current, such as the ACLs. The "owner"
// is the component that holds that copy and changes the entries. A [Reader] reloads the copy in two cases:
//
//   - A change has ended with backend.ErrOutcomeUnknown, and its client has got REQUEST_TIMED_OUT. If the storage has
//     the change after all, it would take effect only at the next restart. A reload makes it take effect as soon as the
//     storage responds again.
//   - Several gateways are active, and the entries have changed through any of them.
package entrysync

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sync/semaphore"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// attemptTimeout bounds one attempt to reload.
const attemptTimeout = 10 * time.Second

// Reader reloads the entries of one kind when that is due. Its lock keeps reloads and the owner's changes from
// overlapping. It is safe for concurrent use.
type Reader struct {
	// Log gets the reloads that fail. Set it before Load.
	Log *zap.Logger

	entries backend.Entries
	roles   scaleout.Roles // nil if the gateway is the only active one
	kind    string
	load    func(context.Context) error

	changing  *semaphore.Weighted // the lock; held during a load or a change, including its I/O
	started   atomic.Bool
	freshness *freshness
	// resolver reloads after an unknown outcome, and follower after a reported change. They are separate tasks, because
	// resolving an outcome needs the controller, and must not hold up the loading of other gateways' changes.
	resolver, follower task
	tasks              *tasks.Group
}

// New returns a Reader. load reads all entries of the kind and replaces the owner's copy. It is
// called with the lock held. Close ends the Reader.
func New(entries backend.Entries, kind string, load func(context.Context) error) *Reader {
	r := &Reader{Log: zap.NewNop(), entries: entries, kind: kind, load: load, changing: semaphore.NewWeighted(1), freshness: newFreshness(), tasks: tasks.New()}
	r.resolver, r.follower = task{attempt: r.resolve, group: r.tasks}, task{attempt: r.follow, group: r.tasks}
	if r.roles, _ = backend.As[scaleout.Roles](entries); r.roles != nil {
		r.roles.OnEntries(kind, r.changed)
	}
	return r
}

// Load reads the entries now. The first call starts following other gateways' changes.
func (r *Reader) Load(ctx context.Context) error {
	if err := r.acquire(ctx); err != nil {
		return err
	}
	defer r.changing.Release(1)
	r.started.Store(true)
	return r.freshness.refresh(ctx, r.load)
}

// Lock begins a change. Once it has returned nil, the owner's copy has all that other gateways
// had stored at the time of the call, and no load runs until Unlock.
func (r *Reader) Lock(ctx context.Context) error {
	if r.roles != nil {
		ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
		defer cancel()
		if err := r.roles.Sync(ctx); err != nil {
			return err
		}
	}
	return r.lockCurrent(ctx)
}

// lockCurrent takes the lock, and reloads the copy if it is stale. After an error, the lock is not held.
func (r *Reader) lockCurrent(ctx context.Context) (err error) {
	if err := r.acquire(ctx); err != nil {
		return err
	}
	if r.freshness.stale() {
		if err = r.freshness.refresh(ctx, r.load); err != nil {
			r.Unlock()
		}
	}
	return err
}

// acquire takes the lock. If that is free, it succeeds even if ctx has ended.
func (r *Reader) acquire(ctx context.Context) error {
	if r.changing.TryAcquire(1) {
		return nil
	}
	return r.changing.Acquire(ctx, 1)
}

// Unlock ends a change.
func (r *Reader) Unlock() { r.changing.Release(1) }

// Await returns nil when the owner's copy has every change that has reached this gateway, which is
// at once unless a reload is under way. It returns [ErrStale] once a change has waited for
// [MaxStale]. Call it before reading the copy, and never with the lock held.
func (r *Reader) Await(ctx context.Context) error {
	return r.freshness.await(ctx, r.tasks.Context().Done())
}

// Ended takes the result of a change. If that leaves it unknown whether the change was stored, the entries are reloaded
// in the background once the outcome is known, at the latest some seconds after the storage responds again.
func (r *Reader) Ended(err error) {
	if errors.Is(err, backend.ErrOutcomeUnknown) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		r.resolver.request()
	}
}

// Close ends the reloads, and waits for them.
func (r *Reader) Close() { r.tasks.Stop() }

// resolve waits until the backend knows the outcome of all earlier changes, which is what a ChangeEntries without
// changes does. Then it reloads. A change that begins meanwhile is either included in that load, or is reported to
// Ended.
func (r *Reader) resolve(ctx context.Context) error {
	if err := r.entries.ChangeEntries(ctx, r.kind, nil); err != nil {
		return err
	}
	return r.Load(ctx)
}

// changed is called when the entries have changed through any gateway. It leaves the reload to the follower. To load
// here would deadlock: a change through this gateway holds the lock, and waits for this call to return.
func (r *Reader) changed() {
	r.freshness.invalidate()
	if r.started.Load() {
		r.follower.request()
	}
}

func (r *Reader) follow(ctx context.Context) error {
	err := r.lockCurrent(ctx)
	if err == nil {
		r.Unlock()
	} else if r.tasks.Context().Err() == nil {
		r.Log.Error("cannot reload entries that have changed; retrying. Outdated ACLs and credentials deny access after "+MaxStale.String(),
			zap.String("kind", r.kind), zap.Error(err))
	}
	return err
}
