package assess

import (
	"strconv"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file tracks which of the target's items a run owns, so that it never destroys what an operator has set up there.
//
// Say that a replica copies a quota of 10 MB/s, or finds it equal on both sides. It stores the quota's key, and a
// fingerprint (a hash) of the value 10. When the source deletes the quota, the replica deletes it too. But if the target
// has 20 MB/s by then, the fingerprint shows that an operator has edited the quota, and it stays. An edit only
// prevents the deletion: while the source still has the quota, the replica sets it back to the source's value.
//
// An itemReconciler handles one kind of item. The keys of a kind share a keyPrefix, which is empty if they are not stored.

// owns reports whether the run owns an item, either because the state lists its key, or by a rule of its kind. For
// example, a run creates a mirror with its configs, but lists them only when it first compares them. Until then, all
// configs of that mirror are owned by rule.
func (r *itemReconciler[T]) owns(item candidate[T], key string) bool {
	return item.ownedByRule || (r.rules.keyPrefix != "" && r.State.OwnedKeys[key])
}

// own records that the replica owns an item, and has copied the values with these fingerprints.
func (r *itemReconciler[T]) own(key, fingerprints string) {
	if r.rules.keyPrefix == "" {
		return
	}
	r.NoteEntries = append(r.NoteEntries, r.State.EntriesToSetNote(state.NoTopic, state.CopiedValuesNote(key), fingerprints)...)
	if !r.State.OwnedKeys[key] {
		r.KeysToOwn = append(r.KeysToOwn, key)
	}
}

// disownAllBut gives up the keys of the items that neither side has any more. If the source cannot list its items, it may
// still have them, so the keys stay. All runs share the stored keys, so only a run that may change this kind of item gives
// any up. For example, only a replica gives up the key of an ACL.
func (r *itemReconciler[T]) disownAllBut(existingKeys map[string]bool) {
	if r.rules.keyPrefix == "" || !r.rules.sourceListed || !r.rules.runMayChange {
		return
	}
	for key := range r.State.OwnedKeys {
		if strings.HasPrefix(key, r.rules.keyPrefix) && !existingKeys[key] {
			r.KeysToDisown = append(r.KeysToDisown, key)
		}
	}
}

// fingerprint returns a hash of an item's content, or "" for an item that is only a key, such as an ACL. The state
// stores that instead of the content, which may be a credential. It ends with a semicolon, so that several fingerprints
// can be concatenated.
func fingerprint(item observe.Item) string {
	if item.Content() == "" {
		return ""
	}
	return strconv.FormatUint(xxh3.HashString(item.Content()), 36) + ";"
}

// fingerprintsForChange returns the fingerprints to store for an item that is about to be changed. If a later run
// finds a value with one of these on the target, it is a copy. Any other value is an operator's edit.
func (r *itemReconciler[T]) fingerprintsForChange(item candidate[T]) string {
	switch {
	case item.Source == nil:
		return fingerprint(*item.Target)
	case item.Target == nil || r.copyWasEdited(item):
		return fingerprint(*item.Source)
	}
	// The run may be interrupted before or after the change, so both the old and the new value are copies.
	return fingerprint(*item.Source) + fingerprint(*item.Target)
}

// copyWasEdited reports whether somebody has changed the target's item since it was copied.
//
// An item that is owned by rule never counts as edited. Say that a mirror is deleted and created again. Its configs have the
// same keys as before, so the state may still have the old mirror's fingerprints, which say nothing about the new values.
func (r *itemReconciler[T]) copyWasEdited(item candidate[T]) bool {
	return !item.ownedByRule && r.editedOnTarget(*item.Target)
}

// editedOnTarget reports whether an item of the target is known to have another value than was copied.
func (r *reconciler) editedOnTarget(item observe.Item) bool {
	copied := r.State.Notes[state.CopiedValuesNote(item.Key())]
	return copied != "" && !strings.Contains(copied, fingerprint(item))
}
