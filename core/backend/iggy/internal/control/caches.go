package control

import (
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
)

// This file handles the calls with which members keep their caches of the journal up to date.

// sync handles protocol.Sync.
func (c *Controller) sync(ctx context.Context, h protocol.Header) (protocol.Position, error) {
	if _, err := c.caller(h); err != nil {
		return 0, err
	}
	return c.position(ctx)
}

// snapshot handles protocol.Snapshot. The first page fixes the content, which the member's session keeps until the last
// page has been sent.
func (c *Controller) snapshot(ctx context.Context, r protocol.SnapshotRequest) (page protocol.SnapshotResponse, err error) {
	if err := c.accept(r.Header); err != nil {
		return page, err
	}
	if _, err := c.position(ctx); err != nil {
		return page, err
	}
	// The member may have seen changes under an earlier controller that Iggy has since lost. It then has to give up its
	// lease. The term is raised to the highest that it has seen, so that no term is issued twice.
	if r.Seen.Exceeds(c.inherited) {
		c.Log.Warn("the journal has lost changes that a gateway has seen; that gateway has to join again", zap.Int32("node_id", r.Node))
		if err := raiseTerm(ctx, c.Journal, r.Seen.Term); err != nil {
			return page, err
		}
		return page, protocol.ErrAhead
	}
	if _, err := c.caller(r.Header); err != nil {
		return page, err
	}
	err = c.sessions.with(r.Incarnation, func(s *session) error {
		if r.From == "" { // the first page
			s.snapshot, s.snapshotAt = c.feed.latest()
		} else if s.snapshot == nil || s.snapshotAt != r.Position {
			return protocol.ErrBehind
		}
		page.Position = s.snapshotAt
		page.Pairs, page.Next = protocol.Page(s.snapshot, r.From, responseBytes)
		if page.Next == "" {
			s.snapshot = nil
		}
		return nil
	})
	return page, err
}

// fetch handles protocol.Fetch. If there are no new commits, it waits for one for up to r.Wait.
func (c *Controller) fetch(ctx context.Context, r protocol.FetchRequest) (none protocol.FetchResponse, _ error) {
	if _, err := c.caller(r.Header); err != nil {
		return none, err
	}
	grown := c.feed.grown.Next()
	if c.feed.end() == r.After {
		select {
		case <-grown:
		case <-time.After(r.Wait):
		case <-ctx.Done(): // the member's connection has broken, which may mean a crash
			c.sessions.update(r.Incarnation, (*session).Dropped)
		case <-c.tasks.Context().Done():
			return none, backend.ErrNotController
		}
	}
	response, err := c.feed.after(r.After)
	// If this controller has been replaced, the response may include commits that its journal has read from the
	// successor.
	if _, deposed := c.position(ctx); deposed != nil {
		return none, deposed
	}
	return response, err
}
