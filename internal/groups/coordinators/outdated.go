package coordinators

import (
	"context"
	"errors"

	"golang.org/x/sync/errgroup"

	"github.com/iggykafka/gateway/internal/storage/format"
)

// A coordinator that does not persist groups leaves the saved ones as they are, while their members get new IDs. If
// they were loaded again, a running static member would be fenced by its own former ID, and the other members would
// wait for the sessions of theirs to end. Such a coordinator deletes the time of the switch,
// but not the entry groupsSaved. So the saved groups are outdated if the store has that entry and no time.

// groupsSaved names the entry which says that a persistent coordinator has run, and has stored the time of its switch.
const groupsSaved = "saved"

// concurrentDrops is the number of deletions that share a sync of the store.
const concurrentDrops = 256

// groupsAreOutdated reports whether another coordinator has run since the groups were saved.
func groupsAreOutdated(entries map[string][]byte) bool {
	return entries[groupsSaved] != nil && entries[retentionStart] == nil
}

// markSaved stores the entry groupsSaved. The store must already have the time of the switch.
func (l *retainingLedger) markSaved(ctx context.Context) error {
	return l.backend.ChangeEntries(ctx, format.KindOffsetsRetention, map[string][]byte{groupsSaved: []byte("true")})
}

// dropSavedGroups deletes the saved state of all groups. Committed offsets stay. So does a state in a newer format,
// for which the coordinator refuses to start.
func (l *retainingLedger) dropSavedGroups(ctx context.Context) error {
	var outdated []string
	err := l.Ledger.EachGroup(ctx, func(group string, state []byte) error {
		if state != nil && !errors.Is(format.GroupSnapshot.Check(state), format.ErrNewer) {
			outdated = append(outdated, group)
		}
		return nil
	})
	if err != nil {
		return err
	}
	var drops errgroup.Group
	drops.SetLimit(concurrentDrops)
	for _, group := range outdated {
		drops.Go(func() error { return l.SaveGroup(ctx, group, nil) })
	}
	return drops.Wait()
}
