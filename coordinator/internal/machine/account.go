package machine

import "github.com/iggykafka/gateway/coordinator/group"

// Account does two kinds of bookkeeping for a group. It tracks the members and bytes that the group
// has reserved against the coordinator's limits for all groups. It also numbers the group's
// changes, so that the coordinator knows which of them have been saved. The zero value is ready to
// use.
type Account struct {
	allowance group.Usage // the total that the group may use without reserving more
	reserved  group.Usage // obtained from Env.Reserve since the last call of Reserved

	revision uint64 // counts the changes that must be saved
	reported uint64 // the revision that Unsaved last saw
	saved    uint64 // the highest revision that is stored
}

// SetAllowance sets what the group may use without reserving more.
func (a *Account) SetAllowance(total group.Usage) { a.allowance = total }

// canGrowTo reports whether the group may grow to the given total usage. It reserves the part that
// exceeds what has already been granted.
func (a *Account) canGrowTo(env *Env, total group.Usage) bool {
	more := group.Usage{Members: max(0, total.Members-a.allowance.Members), Bytes: max(0, total.Bytes-a.allowance.Bytes)}
	if more == (group.Usage{}) {
		return true
	}
	if !env.Reserve(more) {
		return false
	}
	a.allowance, a.reserved = AddUsage(a.allowance, more), AddUsage(a.reserved, more)
	return true
}

// AddUsage adds two usages.
func AddUsage(a, b group.Usage) group.Usage {
	return group.Usage{Members: a.Members + b.Members, Bytes: a.Bytes + b.Bytes}
}

// Reserved returns the capacity that has been reserved since the last call.
func (a *Account) Reserved() group.Usage {
	reserved := a.reserved
	a.reserved = group.Usage{}
	return reserved
}

// Spoiled reports whether the group has changed since the last call of Unsaved.
func (a *Account) Spoiled() bool { return a.reported != a.revision }

// Unsaved returns Changed if the group has changed since the last call, and otherwise Saved.
func (a *Account) Unsaved() group.Unsaved {
	if !a.Spoiled() {
		return group.Saved
	}
	a.reported = a.revision
	return group.Changed
}

// Revision returns the number of the group's latest change.
func (a *Account) Revision() uint64 { return a.revision }

// MarkSaved records that all changes up to a revision are stored.
func (a *Account) MarkSaved(revision uint64) { a.saved = max(a.saved, revision) }
