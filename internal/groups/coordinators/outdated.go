package coordinators

import (
	"context"
	"errors"

	"golang.org/x/sync/errgroup"

	"github.com/iggykafka/gateway/internal/groups/failedjobs"
	"github.com/iggykafka/gateway/internal/storage/format"
)

// This file loads and saves groups. While the memory coordinator runs, the groups that the durable one has saved stay
// as they are, but their members get new IDs. Such groups are outdated: a running static member would be fenced by its
// own former ID, and the other members would wait for the sessions of their former IDs to end.
//
// What happens to the saved groups at a start therefore depends on the previous run (see handover.go):
//
//   - savedItsGroups: they are loaded.
//   - savedNoGroups: they are deleted, and their members join again.
//   - unknownRun: they are loaded, but the coordinator removes their members if a request shows that they are outdated
//     (unconfirmed.go in coordinator/internal/host).

// concurrentDeletions is the number of deletions that share a sync of the store.
const concurrentDeletions = 256

// EachGroup implements coordinator.Ledger. Its first call that succeeds is the coordinator's load. Later calls are the
// running coordinator's periodic checks for expired offsets.
func (s *groupStore) EachGroup(ctx context.Context, each func(group string, state []byte) error) error {
	if !s.loaded.Load() {
		return s.load(ctx, each)
	}
	_ = s.history.recordHandover(ctx) // in case load has not; the next check tries again
	return s.scan(ctx, each)
}

// load records the handover last, because the next run trusts all saved groups once it is recorded.
func (s *groupStore) load(ctx context.Context, each func(group string, state []byte) error) error {
	history, err := s.history.read(ctx)
	if err != nil {
		return err
	}
	if history.previous == savedNoGroups {
		if err := s.deleteSavedGroups(ctx); err != nil {
			return err
		}
	}
	hasSavedGroups := false
	err = s.scan(ctx, func(group string, state []byte) error {
		hasSavedGroups = hasSavedGroups || state != nil
		return each(group, state)
	})
	if err != nil {
		return err
	}
	s.loaded.Store(true)
	if history.previous == unknownRun && hasSavedGroups {
		// The groups may be outdated, and a prompt restart must doubt them too. So the handover is recorded at the
		// first check for expired offsets. By then, the running consumers have sent requests.
		return nil
	}
	// Groups also load from a store that cannot write, so a failure is left to the later attempts.
	_ = awaitWrite(ctx, func() error { return s.history.recordHandover(ctx) })
	return nil
}

// SaveGroup implements coordinator.Ledger. If the entries still say savedNoGroups because load could not record the
// handover, SaveGroup tries again. The next run would otherwise delete what this one saves.
func (s *groupStore) SaveGroup(ctx context.Context, group string, state []byte) error {
	if s.loaded.Load() && s.history.found.Load().previous == savedNoGroups {
		_ = s.history.recordHandover(ctx) // the next call tries again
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
