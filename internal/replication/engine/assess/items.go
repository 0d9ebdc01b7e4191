package assess

import (
	"cmp"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// This file decides for each pair of items whether the run changes the target's item, or only reports the difference.
// A run changes an existing item only if it owns it, and removes it only if nobody has edited it since it was copied.
// To recognize an edit, it stores a fingerprint, which is a hash, of each value that it copies or takes over.

// itemRules says how reconcileItems treats one kind of item, such as ACLs. Each of the functions may be nil.
type itemRules[T observe.Item] struct {
	subject   string // the subject under which the differences are reported
	keyPrefix string // of the items' keys in State.OwnedKeys; empty if the state does not track this kind
	// waitsAfterLostTail is true if changes must wait for the operator after a lost tail. The source may then be a restored
	// backup, whose old settings would undo newer ones.
	waitsAfterLostTail bool
	// A run normally takes over an item that is equal on both sides. If adoptionAdvice is set, as for users, it waits until
	// the operator hands the item over with a command. The advice is the message that names this command.
	adoptionAdvice string

	skipsDifference     func(observe.ItemPair[T]) bool   // the difference is expected, or other code deals with it
	nonReplicaMayChange func(observe.ItemPair[T]) bool   // otherwise only a replica may
	whyKeepTarget       func(observe.ItemPair[T]) string // why the item must stay as it is, or ""
	countsAsOwned       func(T) bool                     // the target's item is a copy, even if the state does not list it
}

// itemReconciler holds one call of reconcileItems.
type itemReconciler[T observe.Item] struct {
	*reconciler
	rules        itemRules[T]
	sourceListed bool            // false if the source cannot list the kind, as without an authorizer
	reported     map[string]bool // the messages so far, because several items can share one
	changes      []observe.ItemPair[T]
}

// reconcileItems returns the changes for one kind of item, and adds the differences and the owned keys to r. It does
// nothing unless the comparison is present.
func reconcileItems[T observe.Item](
	r *reconciler, rules itemRules[T], presence observe.Presence, comparison observe.Comparison[T],
) []observe.ItemPair[T] {
	if presence != observe.Present {
		return nil
	}
	items := itemReconciler[T]{reconciler: r, rules: rules, sourceListed: comparison.SourceListed}
	items.reported = map[string]bool{}
	existingKeys := map[string]bool{}
	for _, item := range comparison.Pairs {
		if rules.keyPrefix == "" && item.Equal { // there is nothing to own or to report
			continue
		}
		key := item.Either().Key()
		existingKeys[key] = true
		if item.Equal {
			items.handleEqual(item, key)
		} else {
			items.handleDifferent(item, key)
		}
	}
	items.disownAllBut(existingKeys) // an item that is gone from both sides needs no owner
	return items.changes
}

// handleEqual takes ownership of an item that is equal on both sides, unless the operator has to hand it over first.
func (r *itemReconciler[T]) handleEqual(item observe.ItemPair[T], key string) {
	needsHandover := r.rules.adoptionAdvice != ""
	mayOwn := r.owns(item, key) || (r.sourceListed && !needsHandover)
	if mayOwn && r.runMayChange(item) {
		r.own(key, fingerprint(*item.Target))
	}
}

// handleDifferent reports an item that differs, and adds the change unless something forbids that.
func (r *itemReconciler[T]) handleDifferent(item observe.ItemPair[T], key string) {
	if !r.sourceListed && !r.owns(item, key) { // it is the target's own, and the source has no list to compare it with
		return
	}
	if r.rules.skipsDifference != nil && r.rules.skipsDifference(item) {
		return
	}
	whyItDiffers, severity := r.whyNotChange(item, key)
	mayChange := whyItDiffers == ""
	if mayChange {
		whyItDiffers = "the change has yet to be made, has failed, or waits for another"
		r.changes = append(r.changes, item)
		r.own(key, r.fingerprintsForChange(item))
	}
	message := describeDifference(item) + "; " + whyItDiffers
	if !r.reported[message] {
		r.reported[message] = true
		r.Differences = append(r.Differences, newProblem(Differs, severity, r.rules.subject, "%s", message))
	}
}

// whyNotChange returns why the run must not change an item that differs, or "", and the severity of the difference.
func (r *itemReconciler[T]) whyNotChange(item observe.ItemPair[T], key string) (why string, severity Severity) {
	if !r.runMayChange(item) {
		return "change that on the target, because migrate run only adds", Warning
	}
	if !r.sourceListed {
		return "the source no longer lists them, which does not prove a removal", Warning
	}
	if r.rules.whyKeepTarget != nil {
		why = r.rules.whyKeepTarget(item)
	}
	switch {
	case why != "":
		return why, Warning
	case item.Target != nil && !r.owns(item, key):
		return cmp.Or(r.rules.adoptionAdvice, "it was not copied, so it stays until you delete it on the target"), Warning
	case item.Source == nil && r.copyWasEdited(item):
		return "it was changed on the target, so it stays until you delete it there", Warning
	case r.rules.waitsAfterLostTail && r.State.HasLostTail():
		return AwaitsAcceptMessage, Error
	}
	return "", Warning
}

func (r *itemReconciler[T]) runMayChange(item observe.ItemPair[T]) bool {
	return r.isReplica() || (r.rules.nonReplicaMayChange != nil && r.rules.nonReplicaMayChange(item))
}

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
