package catalog

import (
	"context"
	"errors"
	"fmt"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// retentionChange updates the retention of topics in Iggy, and can undo that. A change of configs or partitions updates
// Iggy first, and may fail at a later step. Its client must then not be told that nothing has changed while Iggy keeps
// the new retention. So the change calls set for each topic, and passes its final error through end. admin is held
// throughout.
type retentionChange struct {
	catalog *Catalog
	wanted  map[driver.Topic]driver.Retention // the updates that were sent
	before  []*Topic                          // the same topics, as they were before
}

// changeRetention begins a retentionChange. It sends no request.
func (c *Catalog) changeRetention() *retentionChange {
	return &retentionChange{catalog: c, wanted: map[driver.Topic]driver.Retention{}}
}

// set updates the retention of a topic in Iggy. If the request gets no response, set can return nil although nothing
// has changed, so the caller has to check the result.
func (r *retentionChange) set(ctx context.Context, t *Topic, wanted driver.Retention) error {
	if err := driver.Settled(ctx, r.catalog.deps.Server.UpdateTopic(ctx, t.At, wanted)); err != nil {
		return r.catalog.changeError(t.Info.Name, err)
	}
	r.wanted[t.At], r.before = wanted, append(r.before, t)
	return nil
}

// confirm lists the topics, and checks that Iggy has applied the updates. It does not change the cache.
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

// end takes the error of the whole change, and returns the error for the client. Any error but
// backend.ErrOutcomeUnknown promises that nothing has changed. So end undoes the updates first, and returns
// ErrOutcomeUnknown if that fails.
func (r *retentionChange) end(ctx context.Context, err error) error {
	if err == nil || len(r.before) == 0 || errors.Is(err, backend.ErrOutcomeUnknown) {
		return err
	}
	if failed := r.undo(ctx); failed != nil {
		return fmt.Errorf("%w: %v; Iggy may keep the changed retention: %v", backend.ErrOutcomeUnknown, err, failed)
	}
	// A refresh during the change may have put the updated retention in the cache.
	if failed := r.catalog.refreshLocked(ctx); failed != nil {
		return fmt.Errorf("%w: %v; then: %v", backend.ErrOutcomeUnknown, err, failed)
	}
	return err
}

// undo restores the retention that the topics had before.
func (r *retentionChange) undo(ctx context.Context) error {
	back := r.catalog.changeRetention()
	for _, t := range r.before {
		if t.Retention.MaxSize == 0 { // in an update, a size of 0 would keep nothing
			return fmt.Errorf("the server's default size cannot be restored for topic %s", t.Info.Name)
		}
		if err := back.set(ctx, t, t.Retention); err != nil && !errors.Is(err, backend.ErrUnknownTopic) {
			return err
		}
	}
	return back.confirm(ctx)
}
