package assess

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file decides which settings a run changes on the target. A run passes the comparison of both sides to Reconcile,
// makes the changes that it returns, and compares again. The status command only shows the differences.
//
// A replica must not destroy what an operator has set up on the target. So it changes only the items that it owns: those
// that it has copied or found equal to the source's. The state lists their keys, and fingerprints (hashes) of their values.
// It removes an item only if that still has the copied value.

// SettingRules is what Reconcile depends on, beside the settings.
type SettingRules struct {
	// Gateway is nil for a run outside the target, such as migrate run. Such a run adds the missing ACLs and quotas
	// without Reconcile, which then reports only those that the target has and the source lacks.
	Gateway *pair.Gateway
	// State says what the replica owns, and whether the source has lost a tail.
	State *state.State
	// RefusedConfigs says why the target does not take some configs.
	RefusedConfigs map[observe.Config]error
}

func (r SettingRules) isReplica() bool { return r.Gateway != nil }

// Changes are the next steps that make the target's settings like the source's. Each pair has the source's item and the
// target's, and either may be nil. The run copies Source, or removes Target if Source is nil. It may make the changes
// in any order. Those that must wait for these are returned by a later call.
type Changes struct {
	// KeysToOwn are the keys of the items that the replica begins to own. NoteEntries store the fingerprints of the copied
	// values. The run must write both to the state before it makes any change.
	KeysToOwn   []string
	NoteEntries []state.Entry
	// KeysToDisown are the keys that the replica gives up, because neither side has their items any more.
	KeysToDisown []string
	ACLs         []observe.ItemPair[observe.ACL]
	Quotas       []observe.ItemPair[observe.Quota]
	Users        []observe.ItemPair[observe.User]
	Configs      []observe.ItemPair[observe.Config]
	// Differences are all differences that were found, including those that these changes repair.
	Differences []Problem
}

// MaxPasses bounds how often a run calls Reconcile and makes its changes. Some changes wait for others, such as new
// permissions for a new password. If none fails, this many passes are enough for the longest such chain.
const MaxPasses = 6

// reconciler holds one call of Reconcile.
type reconciler struct {
	SettingRules
	Changes
}

// Reconcile returns the changes that are safe now. It skips ACLs and quotas that cannot be read; see [ReportUnreadable].
func Reconcile(settings observe.Settings, rules SettingRules) Changes {
	r := &reconciler{SettingRules: rules}
	acls, quotas := settings.ACLs, settings.Quotas
	if acls.Value.UnenforcedCount > 0 { // the source has ACLs, and the target no authorizer
		r.addDifference(ACLSubject, unenforcedFormat, acls.Value.UnenforcedCount)
	}
	aclRules := accessRules[observe.ACL](r, ACLSubject, observe.ACLKeyPrefix)
	r.ACLs = reconcileItems(r, aclRules, acls.Presence, acls.Value.Comparison)
	quotaRules := accessRules[observe.Quota](r, QuotaSubject, observe.QuotaKeyPrefix)
	r.Quotas = reconcileItems(r, quotaRules, quotas.Presence, quotas.Value.Comparison)
	r.Users = r.reconcileUsers(settings.Users)
	r.reportTopics(settings.Topics)
	// A dynamic default that only the target lists is no difference if the source's brokers have the same value anyway.
	settings.TopicDefaults.Value.Pairs = r.withoutMatchedDefaults(settings)
	r.reportBrokers(settings)
	r.Configs = r.reconcileAllConfigs(settings)
	if r.isReplica() {
		r.dropChangesThatWait(acls.Value.Pairs) // for example, a new permission waits for its user's new password
	}
	return r.Changes
}

func (r *reconciler) addDifference(subject, format string, args ...any) {
	r.Differences = append(r.Differences, newProblem(Differs, Warning, subject, format, args...))
}

// itemRules says how reconcileItems treats one kind of item, such as ACLs. Each of the functions may be nil.
type itemRules[T observe.Item] struct {
	subject   string // of the differences
	keyPrefix string // of the items' keys in State.OwnedKeys; empty if the state does not track this kind
	// waitsAfterLostTail is true if changes must wait for the operator after a lost tail. The source may then be a restored
	// backup, whose old settings would undo newer ones.
	waitsAfterLostTail bool
	// adoptionAdvice is set if an item that equals the source's is owned only once the operator has handed it over. It
	// says how to do that.
	adoptionAdvice string

	ignores         func(observe.ItemPair[T]) bool   // the difference is expected, or other code deals with it
	anyRunMayChange func(observe.ItemPair[T]) bool   // otherwise only a replica may
	whyLeave        func(observe.ItemPair[T]) string // why the item must stay as it is, or ""
	countsAsOwned   func(T) bool                     // the target's item is a copy, even if the state does not list it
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
	items.disownAllBut(existingKeys)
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
	if r.rules.ignores != nil && r.rules.ignores(item) {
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
	if r.rules.whyLeave != nil {
		why = r.rules.whyLeave(item)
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

// disownAllBut gives up the keys of the items that neither side has any more. If the source cannot list its items, it may
// still have them, so the keys stay. A run that can own nothing must leave a replica's keys alone.
func (r *itemReconciler[T]) disownAllBut(existingKeys map[string]bool) {
	runCanOwn := r.isReplica() || r.rules.anyRunMayChange != nil
	if r.rules.keyPrefix == "" || !r.sourceListed || !runCanOwn {
		return
	}
	for key := range r.State.OwnedKeys {
		if strings.HasPrefix(key, r.rules.keyPrefix) && !existingKeys[key] {
			r.KeysToDisown = append(r.KeysToDisown, key)
		}
	}
}

func (r *itemReconciler[T]) runMayChange(item observe.ItemPair[T]) bool {
	return r.isReplica() || (r.rules.anyRunMayChange != nil && r.rules.anyRunMayChange(item))
}

func (r *itemReconciler[T]) owns(item observe.ItemPair[T], key string) bool {
	return r.ownsByRule(item) || (r.rules.keyPrefix != "" && r.State.OwnedKeys[key])
}

// ownsByRule reports whether an item is owned without being listed in the state. One example is a config of a new mirror,
// whose configs the state does not list yet.
func (r *itemReconciler[T]) ownsByRule(item observe.ItemPair[T]) bool {
	return item.Target != nil && r.rules.countsAsOwned != nil && r.rules.countsAsOwned(*item.Target)
}

// own records that the replica owns an item, and has copied the values with these fingerprints.
func (r *itemReconciler[T]) own(key, fingerprints string) {
	if r.rules.keyPrefix == "" {
		return
	}
	const noTopic = ""
	r.NoteEntries = append(r.NoteEntries, r.State.EntriesToSetNote(noTopic, state.CopiedValuesNote(key), fingerprints)...)
	if !r.State.OwnedKeys[key] {
		r.KeysToOwn = append(r.KeysToOwn, key)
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
func (r *itemReconciler[T]) fingerprintsForChange(item observe.ItemPair[T]) string {
	switch {
	case item.Source == nil:
		return fingerprint(*item.Target)
	case item.Target == nil || r.copyWasEdited(item):
		return fingerprint(*item.Source)
	}
	// The run may be interrupted before or after the change, so both the old and the new value are copies.
	return fingerprint(*item.Source) + fingerprint(*item.Target)
}

// copyWasEdited reports whether somebody has changed the target's item since it was copied. An item that is owned by rule
// never counts as edited, because no fingerprint was stored for it. Any under its key are left from an earlier topic of
// the same name.
func (r *itemReconciler[T]) copyWasEdited(item observe.ItemPair[T]) bool {
	return !r.ownsByRule(item) && r.editedOnTarget(*item.Target)
}

// editedOnTarget reports whether an item of the target is known to have another value than was copied.
func (r *reconciler) editedOnTarget(item observe.Item) bool {
	copied := r.State.Notes[state.CopiedValuesNote(item.Key())]
	return copied != "" && !strings.Contains(copied, fingerprint(item))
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
