package catalog

import (
	"context"
	"errors"
	"fmt"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// retentionChange is the first step of a change that can still fail afterwards: the updates of
// topics in Iggy. admin is held while it is used.
type retentionChange struct {
	catalog *Catalog
	wanted  map[driver.Topic]driver.Retention
	before  []*Topic
}

func (c *Catalog) changeRetention() *retentionChange {
	return &retentionChange{catalog: c, wanted: map[driver.Topic]driver.Retention{}}
}

// set updates a topic in Iggy. After an unanswered request it can return nil although nothing changed.
func (r *retentionChange) set(ctx context.Context, t *Topic, wanted driver.Retention) error {
	if err := driver.Settled(ctx, r.catalog.deps.Server.UpdateTopic(ctx, t.At, wanted)); err != nil {
		return r.catalog.changeError(t.Info.Name, err)
	}
	r.wanted[t.At], r.before = wanted, append(r.before, t)
	return nil
}

// confirm checks that Iggy has applied the updates. It publishes nothing.
func (r *retentionChange) confirm(ctx context.Context) error {
	s, err := r.catalog.list(ctx)
	if err != nil {
		return fmt.Errorf("%w: %w", backend.ErrOutcomeUnknown, err)
	}
	for _, l := range s.found {
		if wanted, ok := r.wanted[l.At]; ok && !sameRetention(l.Retention, wanted) {
			return fmt.Errorf("%w: Iggy does not show the requested retention for topic %s", backend.ErrOutcomeUnknown, l.name)
		}
	}
	return nil
}

// end takes the result of the whole change. A definite error promises that nothing has changed,
// so it is returned only once the updates are undone.
func (r *retentionChange) end(ctx context.Context, err error) error {
	if err == nil || len(r.before) == 0 || errors.Is(err, backend.ErrOutcomeUnknown) {
		return err
	}
	if failed := r.undo(ctx); failed != nil {
		return fmt.Errorf("%w: %v; Iggy may keep the changed retention: %v", backend.ErrOutcomeUnknown, err, failed)
	}
	// The change may have published the updates already.
	if failed := r.catalog.refreshLocked(ctx); failed != nil {
		return fmt.Errorf("%w: %v; then: %v", backend.ErrOutcomeUnknown, err, failed)
	}
	return err
}

func (r *retentionChange) undo(ctx context.Context) error {
	back := r.catalog.changeRetention()
	for _, t := range r.before {
		if t.Retention.MaxSize == 0 { // in an update, it would keep nothing
			return fmt.Errorf("the server's default size cannot be restored for topic %s", t.Info.Name)
		}
		if err := back.set(ctx, t, t.Retention); err != nil && !errors.Is(err, backend.ErrUnknownTopic) {
			return err
		}
	}
	return back.confirm(ctx)
}
