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
// the previous run saved its groups. This file keeps the entries in the store that tell what that run did:
//
//   - A run that persists groups creates format.GroupsSavedSince if it is missing. The value is the time of that
//     switch, which is called the handover. The same write creates format.GroupsOnceSaved.
//   - A run that does not persist groups deletes the first entry, and leaves the second.
//
// Unless a run finds format.GroupsSavedSince, consumers may have lost their membership. That has three effects:
//
//   - The saved groups are not trusted (outdated.go).
//   - The retention of committed offsets counts from now (retention.go).
//   - The transaction coordinator checks whether offsets are for records that a lost member has read (restart.go in
//     internal/transactions/host).

// previousRun is what the store tells about the run before this one.
type previousRun int8

const (
	// savedItsGroups means that the store has format.GroupsSavedSince. The saved groups are current.
	savedItsGroups previousRun = iota
	// savedNoGroups means that the store has only format.GroupsOnceSaved. Any saved groups are outdated.
	savedNoGroups
	// unknownRun means that the store has neither entry. It may be new, or have had only the memory coordinator. If it
	// has saved groups, they may be current or outdated, because releases before 1.0.0-rc.9 wrote the first entry late
	// or never, and did not write the second. A format.GroupsSavedSince that cannot be parsed also gives unknownRun.
	unknownRun
)

// history is what a run has found in the entries.
type history struct {
	previous   previousRun
	savedSince time.Time // the stored time of the handover, or else the time at which the entries were read
}

func (h history) handover() coordinator.Handover {
	return coordinator.Handover{Time: h.savedSince, ThisRun: h.previous != savedItsGroups}
}

// historyEntries reads the entries once in a run, and records the handover. It is safe for concurrent use.
type historyEntries struct {
	entries  backend.Entries
	found    atomic.Pointer[history] // nil until the entries have been read
	recorded atomic.Bool             // recordHandover has written its entry
}

// read returns the same in all calls that succeed, even after recordHandover.
func (e *historyEntries) read(ctx context.Context) (history, error) {
	if h := e.found.Load(); h != nil {
		return *h, nil
	}
	stored, err := e.entries.Entries(ctx, format.KindOffsetsRetention)
	if err != nil {
		return history{}, err
	}
	h := history{previous: unknownRun, savedSince: time.Now()}
	ms, err := strconv.ParseInt(string(stored[format.GroupsSavedSince]), 10, 64)
	switch {
	case err == nil:
		h = history{previous: savedItsGroups, savedSince: time.UnixMilli(ms)}
	case stored[format.GroupsSavedSince] == nil && stored[format.GroupsOnceSaved] != nil:
		h.previous = savedNoGroups
	}
	e.found.CompareAndSwap(nil, &h)
	return *e.found.Load(), nil
}

// recordHandover writes both entries, unless the store has the first with a value that can be parsed. Call it only
// after read has succeeded.
func (e *historyEntries) recordHandover(ctx context.Context) error {
	h := e.found.Load()
	if h.previous == savedItsGroups || e.recorded.Load() {
		return nil
	}
	ms := strconv.AppendInt(nil, h.savedSince.UnixMilli(), 10)
	changes := map[string][]byte{format.GroupsSavedSince: ms, format.GroupsOnceSaved: []byte("true")}
	err := e.entries.ChangeEntries(ctx, format.KindOffsetsRetention, changes)
	e.recorded.Store(err == nil)
	return err
}

// recordUnsavedRun deletes format.GroupsSavedSince, and creates format.GroupsOnceSaved, which an old store can lack. It
// writes nothing if the store lacks the former.
func recordUnsavedRun(ctx context.Context, entries backend.Entries) error {
	stored, err := entries.Entries(ctx, format.KindOffsetsRetention)
	if stored[format.GroupsSavedSince] == nil {
		return err
	}
	changes := map[string][]byte{format.GroupsSavedSince: nil, format.GroupsOnceSaved: []byte("true")}
	return entries.ChangeEntries(ctx, format.KindOffsetsRetention, changes)
}

// Handover implements coordinator.Successor.
func (s *groupStore) Handover() (coordinator.Handover, bool) {
	if !s.loaded.Load() {
		return coordinator.Handover{}, false
	}
	return s.history.found.Load().handover(), true
}

// PreviousRunSavedGroups is for the transaction coordinator, which may start before the groups are loaded. It returns
// false if the entries cannot be read. Call it only on the controller, because the first result is kept.
func (s *groupStore) PreviousRunSavedGroups(ctx context.Context) bool {
	h, err := s.history.read(ctx)
	return err == nil && h.previous == savedItsGroups
}
