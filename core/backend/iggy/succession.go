package iggy

import "github.com/google/uuid"

// predecessors has the IDs of the latest stores in this process that were the journal's holder or
// a member, and have ended.
type predecessors struct{ holder, member uuid.UUID }

// Succeed spares a store the wait for the leases of an earlier one in the same process. Call it
// before next starts. It does nothing unless the earlier store is closed.
func Succeed(next, earlier *Store) {
	if earlier.state.Load() != stateClosed {
		return
	}
	next.former = earlier.former
	holder, member := earlier.mode.acquired()
	if holder {
		next.former.holder = earlier.id
	}
	if member {
		next.former.member = earlier.id
	}
}
