package coordinators

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/scaleout"
)

// Ledger returns the backend as group coordinators see it.
//
// With several active gateways, its methods return backend.ErrNotController until the promotion. That guards against a
// coordinator that ignores [coordinator.Promotion], whose calls the backend would forward to the controller. Such a
// coordinator could load groups that are outdated by the time of its own promotion, or expire the offsets of a group
// whose members it does not know.
func Ledger(b backend.Backend) coordinator.Ledger {
	r, store := scaleout.RolesOf(b), &groupStore{backend: b, history: historyEntries{entries: b}}
	if r == nil {
		return store
	}
	return ledger{store, promoted(r)}
}

// groupStore is the backend as a coordinator.Ledger that is safe after a change of coordinator; see handover.go.
type groupStore struct {
	backend backend.Backend
	history historyEntries
	loaded  atomic.Bool // EachGroup has succeeded
}

// ledger is a groupStore that refuses the calls of a coordinator until the promotion.
type ledger struct {
	*groupStore
	promoted *atomic.Bool
}

func (l ledger) EachGroup(ctx context.Context, each func(group string, state []byte) error) error {
	if !l.promoted.Load() {
		return backend.ErrNotController
	}
	return l.groupStore.EachGroup(ctx, each)
}

func (l ledger) SaveGroup(ctx context.Context, group string, state []byte) error {
	if !l.promoted.Load() {
		return backend.ErrNotController
	}
	return l.groupStore.SaveGroup(ctx, group, state)
}

func (l ledger) ExpireOffsets(ctx context.Context, group string, before time.Time, keep func(topic string) bool) (int, error) {
	if !l.promoted.Load() {
		return 0, backend.ErrNotController
	}
	return l.groupStore.ExpireOffsets(ctx, group, before, keep)
}
