package coordinator

import (
	"context"
	"time"
)

// Ledger is the coordinator's metadata store. It holds the group state that must survive a
// restart. Its errors are specific to the implementation, so callers distinguish only between
// success and failure.
//
// In a gateway, gateway.Ledger() provides it, and gateway.Coordinator() includes that module. A backend
// has these methods too, but do not pass one as the ledger: after a change of coordinator, it would
// expire the offsets of groups that are still in use. Tests can use coordinatortest.Ledger.
type Ledger interface {
	// EachGroup calls a function once for every group that has saved state, committed offsets
	// or both, in order of group name. state is nil for a group without saved state. If the
	// function returns an error, EachGroup stops and returns that error.
	EachGroup(ctx context.Context, each func(group string, state []byte) error) error
	// SaveGroup replaces a group's saved state, or deletes it if state is nil. The write is
	// atomic: after a crash, either the old state or the new one is stored. state must not
	// be longer than MaxSavedState.
	SaveGroup(ctx context.Context, group string, state []byte) error
	// ExpireOffsets deletes the group's offsets that were committed before the given time,
	// and returns how many offsets the group has left. It skips the topics for which keep
	// returns true; a nil keep skips none.
	ExpireOffsets(ctx context.Context, group string, before time.Time, keep func(topic string) bool) (left int, err error)
}

// MaxSavedState is the maximum size in bytes of a group's saved state. A coordinator that
// saves its groups does not let them grow beyond it.
const MaxSavedState = 16 << 20
