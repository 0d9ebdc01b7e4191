package machine

import "github.com/iggykafka/gateway/coordinator/group"

// Account tracks a group's capacity and saves. The zero value is ready to use.
type Account struct {
	granted  group.Usage // what the group may use at the end of this step
	reserved group.Usage // through Env.Reserve, since Reserved was called

	revision uint64 // counts the changes that must be saved
	reported uint64 // the revision that Unsaved last saw
	saved    uint64 // the highest revision that is stored
}

// Grant sets what the group may use without reserving more.
func (a *Account) Grant(total group.Usage) { a.granted = total }

// afford reports whether the group may grow to a total usage in this step.
func (a *Account) afford(env *Env, total group.Usage) bool {
	more := group.Usage{Members: max(0, total.Members-a.granted.Members), Bytes: max(0, total.Bytes-a.granted.Bytes)}
	if more == (group.Usage{}) {
		return true
	}
	if !env.Reserve(more) {
		return false
	}
	a.granted, a.reserved = Plus(a.granted, more), Plus(a.reserved, more)
	return true
}

// Plus adds two usages.
func Plus(a, b group.Usage) group.Usage {
	return group.Usage{Members: a.Members + b.Members, Bytes: a.Bytes + b.Bytes}
}

// Reserved implements [Machine].
func (a *Account) Reserved() group.Usage {
	reserved := a.reserved
	a.reserved = group.Usage{}
	return reserved
}

// Spoiled implements [Machine].
func (a *Account) Spoiled() bool { return a.reported != a.revision }

// Unsaved implements [Machine].
func (a *Account) Unsaved() group.Unsaved {
	if !a.Spoiled() {
		return group.Saved
	}
	a.reported = a.revision
	return group.Changed
}

// Revision implements [Machine].
func (a *Account) Revision() uint64 { return a.revision }

// MarkSaved implements [Machine].
func (a *Account) MarkSaved(revision uint64) { a.saved = max(a.saved, revision) }
