package coordinators

import (
	"context"
	"errors"

	"golang.org/x/sync/errgroup"

	"github.com/iggykafka/gateway/internal/groups/failedjobs"
	"github.com/iggykafka/gateway/internal/storage/format"
)

// This file saves groups, and loads them unless they may be outdated. Suppose that an operator tries the durable
// coordinator, goes back to memory, and later switches to durable again. While memory runs, the saved groups stay as
// they are, but their members get new IDs. If those groups were loaded, a running static member would be fenced by its
// own former ID, and the other members would wait for the sessions of their former IDs to end.
//
// So saved groups are loaded only if the previous run is known to have saved its groups (see handover.go). Otherwise
// they are deleted, and their members join again.

// concurrentDeletions is the number of deletions that share a sync of the store.
const concurrentDeletions = 256

// EachGroup implements coordinator.Ledger. Its first call that succeeds is the coordinator's load. Later calls are scans
// by the running coordinator, whose groups are never outdated.
func (s *groupStore) EachGroup(ctx context.Context, each func(group string, state []byte) error) error {
	if s.loaded.Load() {
		return s.scan(ctx, each)
	}
	return s.load(ctx, each)
}

// load creates the handover's entry last. If the gateway crashes before that, the next run finds no entry either, and
// deletes the rest of the outdated groups.
func (s *groupStore) load(ctx context.Context, each func(group string, state []byte) error) error {
	handover, err := s.handover.read(ctx)
	if err != nil {
		return err
	}
	if handover.ThisRun {
		if err := s.deleteSavedGroups(ctx); err != nil {
			return err
		}
	}
	if err := s.scan(ctx, each); err != nil {
		return err
	}
	s.loaded.Store(true)
	// A failure of this write does not fail the load, because SaveGroup and ExpireOffsets try it again.
	_ = awaitWrite(ctx, func() error { return s.handover.create(ctx, handover) })
	return nil
}

// SaveGroup implements coordinator.Ledger. If load could not create the handover's entry, SaveGroup tries again,
// because the next run would otherwise delete what this one saves.
func (s *groupStore) SaveGroup(ctx context.Context, group string, state []byte) error {
	if handover, loaded := s.Handover(); loaded {
		_ = s.handover.create(ctx, handover) // the next call tries again
	}
	return s.backend.SaveGroup(ctx, group, state)
}

// scan leaves out the bookmarks of share groups, which are stored as the offsets of a group that has no consumers.
func (s *groupStore) scan(ctx context.Context, each func(group string, state []byte) error) error {
	return s.backend.EachGroup(ctx, func(group string, state []byte) error {
		if failedjobs.IsBookmarkGroup(group) {
			return nil
		}
		return each(group, state)
	})
}

// deleteSavedGroups deletes the saved state of all groups, and keeps their offsets. If any state has a newer format,
// it deletes nothing: the coordinator will refuse to start, and must leave the store as it was.
func (s *groupStore) deleteSavedGroups(ctx context.Context) error {
	var saved []string
	hasNewer := false
	err := s.backend.EachGroup(ctx, func(group string, state []byte) error {
		if state != nil {
			saved = append(saved, group)
			hasNewer = hasNewer || errors.Is(format.GroupSnapshot.Check(state), format.ErrNewer)
		}
		return nil
	})
	if err != nil || hasNewer {
		return err
	}
	var deletions errgroup.Group
	deletions.SetLimit(concurrentDeletions)
	for _, group := range saved {
		deletions.Go(func() error { return s.backend.SaveGroup(ctx, group, nil) })
	}
	return deletions.Wait()
}
