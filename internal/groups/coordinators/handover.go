package coordinators

import (
	"context"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/storage/format"
)

// An operator may change groups.coordinator at any restart, so a coordinator that persists groups cannot assume that
// the previous run saved its groups. One entry in the store, format.GroupsSavedSince, tells whether it did:
//
//   - A run that persists groups creates the entry if it is missing, once it has loaded them. The value is the time of
//     that switch, which is called the handover.
//   - A run that does not persist groups deletes the entry when it starts.
//
// So if a run finds the entry, the previous run saved its groups. If it does not, it takes the members of all groups
// for lost, even though the store may only be new, or the entry's write may have failed. That has three effects:
//
//   - The saved groups are deleted instead of loaded (outdated.go).
//   - The retention of committed offsets counts from now (retention.go).
//   - The transaction coordinator checks whether offsets are for records that a lost member has read (restart.go in
//     internal/transactions/host).

// handoverEntry reads the entry once in a run, and creates it if it was missing. It is safe for concurrent use.
type handoverEntry struct {
	entries backend.Entries
	found   atomic.Pointer[coordinator.Handover] // nil until the entry has been read
	created atomic.Bool
}

// read returns the handover. If this run found no entry, ThisRun is set and Time is that of the first read. All calls
// that succeed return the same, even after create.
func (e *handoverEntry) read(ctx context.Context) (coordinator.Handover, error) {
	if h := e.found.Load(); h != nil {
		return *h, nil
	}
	stored, err := e.entries.Entries(ctx, format.KindOffsetsRetention)
	if err != nil {
		return coordinator.Handover{}, err
	}
	h := coordinator.Handover{Time: time.Now(), ThisRun: true}
	if ms, err := strconv.ParseInt(string(stored[format.GroupsSavedSince]), 10, 64); err == nil {
		h = coordinator.Handover{Time: time.UnixMilli(ms)}
	}
	e.found.CompareAndSwap(nil, &h)
	return *e.found.Load(), nil
}

// create stores the result of read, unless the store has the entry already.
func (e *handoverEntry) create(ctx context.Context, h coordinator.Handover) error {
	if !h.ThisRun || e.created.Load() {
		return nil
	}
	ms := strconv.AppendInt(nil, h.Time.UnixMilli(), 10)
	err := e.entries.ChangeEntries(ctx, format.KindOffsetsRetention, map[string][]byte{format.GroupsSavedSince: ms})
	e.created.Store(err == nil)
	return err
}

// deleteHandover deletes the entry. It writes nothing if there is none.
func deleteHandover(ctx context.Context, entries backend.Entries) error {
	stored, err := entries.Entries(ctx, format.KindOffsetsRetention)
	if stored[format.GroupsSavedSince] == nil {
		return err
	}
	return entries.ChangeEntries(ctx, format.KindOffsetsRetention, map[string][]byte{format.GroupsSavedSince: nil})
}

// Handover implements coordinator.Successor.
func (s *groupStore) Handover() (coordinator.Handover, bool) {
	if !s.loaded.Load() {
		return coordinator.Handover{}, false
	}
	return *s.handover.found.Load(), true
}

// PreviousRunSavedGroups is for the transaction coordinator, which may start before the groups are loaded. It returns
// false if the entry cannot be read. Call it only on the controller, because the first result is kept.
func (s *groupStore) PreviousRunSavedGroups(ctx context.Context) bool {
	h, err := s.handover.read(ctx)
	return err == nil && !h.ThisRun
}
