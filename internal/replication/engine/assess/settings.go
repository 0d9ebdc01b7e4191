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

// This file decides which differences between the settings of both sides a run repairs, and reports all of them. A run
// passes observe's comparison to Reconcile, makes the changes that it returns, and compares again. The status command
// only shows the differences. The function reconcileItems does the work for each kind of item, and kinds.go has the
// rules of most kinds.
//
// A replica must not destroy what an operator has set up on the target. So it changes only the items that it owns:
// those that it has copied or found equal to the source's, and the users that an operator has handed to it with migrate
// adopt. It removes an item only if that also still has the value that was copied.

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

func (r SettingRules) inGateway() bool { return r.Gateway != nil }

// Changes are the next steps that make the target's settings like the source's. Each pair has the source's item and the
// target's, and either may be nil. The run copies Source, or removes Target if Source is nil. It may make the changes
// in any order. Those that must wait for these are returned by a later call.
type Changes struct {
	// KeysToOwn are the keys of the items that the replica begins to own. A key is a string that identifies an item in
	// the state. NoteEntries has the hashes of the copied values. The run must store both before it makes any change.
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

// Reconcile returns the changes that are safe now.
func Reconcile(s observe.Settings, rules SettingRules) Changes {
	r := &reconciler{SettingRules: rules}
	if n := s.ACLs.Value.UnenforcedCount; n > 0 { // the source has n ACLs, and the target no authorizer
		r.addDifference(ACLSubject, unenforcedFormat, n)
	}
	// This function says nothing of ACLs or quotas that cannot be read. The run reports those with ReportUnreadable.
	r.ACLs = reconcileItems(r, accessRules[observe.ACL](r, ACLSubject, observe.ACLKeyPrefix), s.ACLs.Presence, s.ACLs.Value.Comparison)
	r.Quotas = reconcileItems(r, accessRules[observe.Quota](r, QuotaSubject, observe.QuotaKeyPrefix), s.Quotas.Presence, s.Quotas.Value.Comparison)
	r.reconcileUsers(s.Users)
	r.reportTopics(s.Topics)
	// Ignore the topic defaults that an operator has set on the target to match the source's static configs.
	s.TopicDefaults.Value.Pairs = r.withoutRemedies(s)
	r.reportBrokers(s)
	// Each of the next three calls leaves a retention limit alone if an operator has raised it on the target.
	r.reconcileConfigs(observe.TopicDefaultKeyPrefix, s.TopicDefaults, r.raisedOnTarget)
	r.reconcileTopicConfigs(s)
	r.reconcileConfigs(observe.GroupConfigKeyPrefix, s.GroupConfigs, r.raisedOnTarget)
	if r.inGateway() {
		r.dropChangesThatWait(s.ACLs.Value.Pairs)
	}
	return r.Changes
}

func (r *reconciler) addDifference(subject, format string, args ...any) {
	r.Differences = append(r.Differences, newProblem(Differs, Warning, subject, format, args...))
}

// itemRules has the rules that reconcileItems applies to one kind of item, such as ACLs. Each of its functions may be nil.
type itemRules[T observe.Item] struct {
	subject string
	// keyPrefix is the prefix of its items' keys in State.OwnedKeys, the set of what the replica owns. It is empty if
	// the state does not track the kind.
	keyPrefix string
	// waitsAfterLostTail is true if its changes must wait for the operator after a lost tail. The source may then be a
	// restored backup, whose old settings would undo newer ones.
	waitsAfterLostTail bool
	// adoptionAdvice is set if the replica must not own an item merely because it equals the source's. It is the
	// message that tells the operator how to hand the item over.
	adoptionAdvice string
	// handledElsewhere reports whether another part of a run repairs and reports a difference.
	handledElsewhere func(observe.ItemPair[T]) bool
	// anyRunRepairs reports whether every run repairs this difference. Otherwise only a replica does.
	anyRunRepairs func(observe.ItemPair[T]) bool
	// isUnlistedCopy reports whether the target's item is a copy, although State.OwnedKeys lacks it.
	isUnlistedCopy func(T) bool
	// whyKeep returns why a setting must not be changed, or "".
	whyKeep func(observe.ItemPair[T]) string
}

// accessRules returns the rules for ACLs or quotas.
func accessRules[T observe.Item](r *reconciler, subject, keys string) itemRules[T] {
	addedByRun := func(s observe.ItemPair[T]) bool { return !r.inGateway() && s.Source != nil }
	return itemRules[T]{subject: subject, keyPrefix: keys, waitsAfterLostTail: true, handledElsewhere: addedByRun}
}

// AwaitsAcceptMessage ends the message of a change that waits after a lost tail.
const AwaitsAcceptMessage = "it waits, because the source has lost records and may be a restored backup: promote the replica if it is the better copy, or else run migrate accept"

// reconcileItems applies the rules k to the comparison c of one kind of item. It returns the settings that the run has to
// change, and adds every difference to r.Differences. It also updates which keys the replica owns. It does nothing
// unless p is Present, which means that the comparison has succeeded.
func reconcileItems[T observe.Item](r *reconciler, k itemRules[T], p observe.Presence, c observe.Comparison[T]) (changes []observe.ItemPair[T]) {
	if p != observe.Present {
		return nil
	}
	f := kindReconciler[T]{reconciler: r, rules: k, sourceListed: c.SourceListed, reported: map[string]bool{}}
	exists := map[string]bool{}
	for _, s := range c.Pairs {
		if k.keyPrefix == "" && s.Equal { // there is nothing to own or to report
			continue
		}
		key := s.Either().Key()
		exists[key] = true
		if s.Equal {
			f.keep(s, key)
		} else {
			f.resolve(s, key)
		}
	}
	// Give up the keys of items that neither side has any more. If the source cannot list its items, it may still have
	// them, so the keys stay.
	mayOwn := r.inGateway() || k.anyRunRepairs != nil // any other run owns nothing, and must leave a replica's keys alone
	if k.keyPrefix != "" && c.SourceListed && mayOwn {
		for key := range r.State.OwnedKeys {
			if strings.HasPrefix(key, k.keyPrefix) && !exists[key] {
				r.KeysToDisown = append(r.KeysToDisown, key)
			}
		}
	}
	return f.changes
}

// kindReconciler holds one call of reconcileItems.
type kindReconciler[T observe.Item] struct {
	*reconciler
	rules        itemRules[T]
	sourceListed bool            // false if the source cannot list the kind, as without an authorizer
	reported     map[string]bool // the messages so far, because several settings can share one
	changes      []observe.ItemPair[T]
}

// acts reports whether this run is one that may change the setting: a replica, or any run if the kind allows that.
func (f *kindReconciler[T]) acts(s observe.ItemPair[T]) bool {
	return f.inGateway() || (f.rules.anyRunRepairs != nil && f.rules.anyRunRepairs(s))
}

// knownCopy reports whether isUnlistedCopy counts the target's item as a copy, whatever State.OwnedKeys says.
func (f *kindReconciler[T]) knownCopy(s observe.ItemPair[T]) bool {
	return s.Target != nil && f.rules.isUnlistedCopy != nil && f.rules.isUnlistedCopy(*s.Target)
}

// owns reports whether the run may treat the target's item as its own copy.
func (f *kindReconciler[T]) owns(s observe.ItemPair[T], key string) bool {
	return f.knownCopy(s) || (f.rules.keyPrefix != "" && f.State.OwnedKeys[key])
}

// edited reports whether somebody has changed the target's item since it was copied. A knownCopy never counts as
// edited. The state has no values for it yet, or only those of an earlier, deleted mirror of the same name.
func (f *kindReconciler[T]) edited(s observe.ItemPair[T]) bool {
	return !f.knownCopy(s) && f.editedOnTarget(*s.Target)
}

// keep handles a setting that is equal on both sides. The replica owns it from now on, unless its kind requires an
// operator to adopt it first.
func (f *kindReconciler[T]) keep(s observe.ItemPair[T], key string) {
	mayOwn := f.owns(s, key) || (f.sourceListed && f.rules.adoptionAdvice == "")
	if mayOwn && f.acts(s) {
		f.own(f.rules.keyPrefix, key, fingerprint(*s.Target))
	}
}

// resolve handles a setting that differs. It reports the difference, and adds the change unless something forbids that.
func (f *kindReconciler[T]) resolve(s observe.ItemPair[T], key string) {
	owned := f.owns(s, key)
	if !f.sourceListed && !owned { // it is the target's own, and the source has no list to compare it with
		return
	}
	if f.rules.handledElsewhere != nil && f.rules.handledElsewhere(s) {
		return
	}
	why, severity := f.obstacle(s, owned)
	if why == "" {
		why = "the change has yet to be made, has failed, or waits for another"
		f.changes = append(f.changes, s)
		f.own(f.rules.keyPrefix, key, f.copiedValues(s))
	}
	message := difference(s) + "; " + why
	if !f.reported[message] {
		f.reported[message] = true
		f.Differences = append(f.Differences, Problem{Kind: Differs, Severity: severity, Subject: f.rules.subject, Message: message})
	}
}

// obstacle returns why the run must not change a setting that differs, or "", and the severity of the difference. The
// first reason that applies counts; the top of kinds.go lists them in order. owned is the result of f.owns.
func (f *kindReconciler[T]) obstacle(s observe.ItemPair[T], owned bool) (why string, severity Severity) {
	if !f.acts(s) {
		return "change that on the target, because migrate run only adds", Warning
	}
	if !f.sourceListed {
		return "the source no longer lists them, which does not prove a removal", Warning
	}
	if f.rules.whyKeep != nil {
		why = f.rules.whyKeep(s)
	}
	switch {
	case why != "":
		return why, Warning
	case s.Target != nil && !owned:
		return cmp.Or(f.rules.adoptionAdvice, "it was not copied, so it stays until you delete it on the target"), Warning
	case s.Source == nil && f.edited(s):
		return "it was changed on the target, so it stays until you delete it there", Warning
	case f.rules.waitsAfterLostTail && f.State.HasLostTail():
		return AwaitsAcceptMessage, Error
	}
	return "", Warning
}

// copiedValues returns the fingerprints, or hashes, to store for a setting that is about to be changed. If a later run
// finds a value with one of these on the target, it is a copy. Any other value is an operator's edit.
func (f *kindReconciler[T]) copiedValues(s observe.ItemPair[T]) string {
	switch {
	case s.Source == nil:
		return fingerprint(*s.Target)
	case s.Target == nil || f.edited(s):
		return fingerprint(*s.Source)
	}
	// The run may be interrupted before or after the change, so both the old and the new value are copies.
	return fingerprint(*s.Source) + fingerprint(*s.Target)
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

// own adds to the changes that the replica owns the item with this key, and has copied the values with these
// fingerprints. It does nothing if keys, the kind's key prefix, is empty, because the state does not track that kind.
func (r *reconciler) own(keys, key, fingerprints string) {
	if keys == "" {
		return
	}
	// The note belongs to no topic.
	r.NoteEntries = append(r.NoteEntries, r.State.EntriesToSetNote("", state.CopiedValuesNote(key), fingerprints)...)
	if !r.State.OwnedKeys[key] {
		r.KeysToOwn = append(r.KeysToOwn, key)
	}
}

// editedOnTarget reports whether an item of the target is known to have another value than was copied.
func (r *reconciler) editedOnTarget(item observe.Item) bool {
	copied := r.State.Notes[state.CopiedValuesNote(item.Key())]
	return copied != "" && !strings.Contains(copied, fingerprint(item))
}

// difference describes a setting that differs.
func difference[T observe.Item](s observe.ItemPair[T]) string {
	switch {
	case s.Source == nil:
		return onlyOnTargetPrefix + s.Either().String()
	case s.Target == nil:
		return "the target lacks " + s.Either().String()
	}
	return s.Either().String() + " differs on the target"
}
