package assess

import (
	"cmp"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// This file decides for each pair of items whether the run changes the target's item, or only reports the difference.
// A run changes an existing item only if it owns it, and removes it only if nobody has edited it since it was copied.
// To recognize an edit, it stores a fingerprint, which is a hash, of each value that it copies or takes over.

// itemRules is what applies to all items of one kind, such as ACLs.
type itemRules struct {
	subject      string // the subject under which the differences are reported
	keyPrefix    string // of the items' keys in State.OwnedKeys; empty if the state does not track this kind
	sourceListed bool   // false if the source cannot list the kind, as without an authorizer
	runMayChange bool   // false if this run only reports the differences
	// waitsAfterLostTail is true if changes must wait for the operator after a lost tail. The source may then be a restored
	// backup, whose old settings would undo newer ones.
	waitsAfterLostTail bool
	// A run normally takes over an item that is equal on both sides. If adoptionAdvice is set, as for users, it waits until
	// the operator hands the item over with a command. The advice is the message that names this command.
	adoptionAdvice string
}

// candidate is a pair of items, with the exceptions that apply to this pair alone.
type candidate[T observe.Item] struct {
	observe.ItemPair[T]
	ownedByRule   bool   // the target has the item, and it counts as a copy even if the state does not list it
	whyKeepTarget string // why an item that differs must stay as it is, or ""
}

// candidatesOf returns a candidate without exceptions for each pair.
func candidatesOf[T observe.Item](pairs []observe.ItemPair[T]) []candidate[T] {
	items := make([]candidate[T], len(pairs))
	for i, pair := range pairs {
		items[i].ItemPair = pair
	}
	return items
}

// itemReconciler holds one call of reconcileItems.
type itemReconciler[T observe.Item] struct {
	*reconciler
	rules    itemRules
	reported map[string]bool // the messages so far, because several items can share one
	changes  []observe.ItemPair[T]
}

// reconcileItems returns the changes for one kind of item, and adds the differences and the owned keys to r. If the
// run may change the kind and the state tracks it, items must be complete, because the keys of all others are given up.
func reconcileItems[T observe.Item](r *reconciler, rules itemRules, items []candidate[T]) []observe.ItemPair[T] {
	call := itemReconciler[T]{reconciler: r, rules: rules, reported: map[string]bool{}}
	existingKeys := map[string]bool{}
	for _, item := range items {
		key := item.Either().Key()
		existingKeys[key] = true
		if item.Equal {
			call.handleEqual(item, key)
		} else {
			call.handleDifferent(item, key)
		}
	}
	call.disownAllBut(existingKeys) // an item that is gone from both sides needs no owner
	return call.changes
}

// handleEqual takes ownership of an item that is equal on both sides, unless the operator has to hand it over first.
func (r *itemReconciler[T]) handleEqual(item candidate[T], key string) {
	needsHandover := r.rules.adoptionAdvice != ""
	mayOwn := r.owns(item, key) || (r.rules.sourceListed && !needsHandover)
	if mayOwn && r.rules.runMayChange {
		r.own(key, fingerprint(*item.Target))
	}
}

// handleDifferent reports an item that differs, and adds the change unless something forbids that.
func (r *itemReconciler[T]) handleDifferent(item candidate[T], key string) {
	if !r.rules.sourceListed && !r.owns(item, key) { // it is the target's own, and the source has no list to compare with
		return
	}
	whyItDiffers, severity := r.whyNotChange(item, key)
	mayChange := whyItDiffers == ""
	if mayChange {
		whyItDiffers = "the change has yet to be made, has failed, or waits for another"
		r.changes = append(r.changes, item.ItemPair)
		r.own(key, r.fingerprintsForChange(item))
	}
	message := describeDifference(item.ItemPair) + "; " + whyItDiffers
	if !r.reported[message] {
		r.reported[message] = true
		r.Differences = append(r.Differences, newProblem(Differs, severity, r.rules.subject, "%s", message))
	}
}

// whyNotChange returns why the run must not change an item that differs, or "", and the severity of the difference.
func (r *itemReconciler[T]) whyNotChange(item candidate[T], key string) (why string, severity Severity) {
	switch {
	case !r.rules.runMayChange:
		return onlyAddsMessage, Warning
	case !r.rules.sourceListed:
		return "the source no longer lists them, which does not prove a removal", Warning
	case item.whyKeepTarget != "":
		return item.whyKeepTarget, Warning
	case item.Target != nil && !r.owns(item, key):
		return cmp.Or(r.rules.adoptionAdvice, notCopiedMessage), Warning
	case item.Source == nil && r.copyWasEdited(item):
		return "it was changed on the target, so it stays until you delete it there", Warning
	case r.rules.waitsAfterLostTail && r.State.HasLostTail():
		return AwaitsAcceptMessage, Error
	}
	return "", Warning
}

const (
	onlyAddsMessage  = "change that on the target, because migrate run only adds"
	notCopiedMessage = "it was not copied, so it stays until you delete it on the target"
)

func describeDifference[T observe.Item](item observe.ItemPair[T]) string {
	switch {
	case item.Source == nil:
		return onlyOnTargetPrefix + item.Either().String()
	case item.Target == nil:
		return "the target lacks " + item.Either().String()
	}
	return item.Either().String() + " differs on the target"
}

// AwaitsAcceptMessage ends the message of a change that waits after a lost tail.
const AwaitsAcceptMessage = "it waits, because the source has lost records and may be a restored backup: " +
	"promote the replica if it is the better copy, or else run migrate accept"
