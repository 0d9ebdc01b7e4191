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

// This file decides, for every kind of observe.Item, which differences a run repairs, and reports all
// of them. A replica changes only what it owns: what it has copied or found equal to the source's, and
// users that an operator has adopted. It removes only what also has the value that was copied.

// SettingRules is what Reconcile depends on, beside the settings.
type SettingRules struct {
	// Replica is nil for a run that only adds ACLs and quotas. Of those, it gets only the differences.
	Replica *pair.Replica
	// State says what the replica owns, and whether the source has lost a tail.
	State *state.State
	// Refused says why the target does not take some configs.
	Refused map[observe.Config]error
}

// Changes are the next steps towards the source's settings. Each makes one setting like the source's, or
// removes it if it has no Source. Any of them may be made, in any order. Further steps may wait for these.
type Changes struct {
	// Own are keys, and Notes entries, to be stored before any change. Disown are the keys of items that neither side has.
	Own, Disown []string
	Notes       []state.Entry
	ACLs        []observe.Setting[observe.ACL]
	Quotas      []observe.Setting[observe.Quota]
	Users       []observe.Setting[observe.User]
	Configs     []observe.Setting[observe.Config]
	// Differences are those before the changes.
	Differences []Problem
}

// MaxPasses is how often Changes must be made, at most, until none waits for another.
const MaxPasses = 6

// reconciler holds one call of Reconcile.
type reconciler struct {
	SettingRules
	Changes
}

// Reconcile returns the changes that are safe now.
func Reconcile(s observe.Settings, rules SettingRules) Changes {
	r := &reconciler{SettingRules: rules}
	if n := s.ACLs.Value.Unenforced; n > 0 {
		r.differs(ACLSubject, unenforced, n)
	}
	// A run reports an error if it cannot read the ACLs or the quotas.
	r.ACLs = follow(r, accessKind[observe.ACL](r, ACLSubject, observe.ACLKeys), s.ACLs.Presence, s.ACLs.Value.Comparison)
	r.Quotas = follow(r, accessKind[observe.Quota](r, QuotaSubject, observe.QuotaKeys), s.Quotas.Presence, s.Quotas.Value.Comparison)
	r.users(s.Users)
	r.topics(s.Topics)
	s.Defaults.Value.Settings = r.withoutRemedies(s)
	r.brokers(s)
	r.configs(observe.DefaultKeys, s.Defaults, nil)
	r.topicConfigs(s)
	r.configs(observe.GroupKeys, s.GroupConfigs, nil)
	if r.Replica != nil {
		r.order(s.ACLs.Value.Settings)
	}
	return r.Changes
}

func (r *reconciler) differs(subject, format string, args ...any) {
	r.Differences = append(r.Differences, problem(Differs, Warning, subject, format, args...))
}

// kind has what differs between the kinds of items. Its functions may be nil.
type kind[T observe.Item] struct {
	// keys is empty for a kind that State.Owned does not cover.
	subject, keys string
	// access says that its changes wait after a lost tail.
	access bool
	// adoption, unless empty, says how an operator makes the replica own one. Being equal is then not enough.
	adoption string
	// elsewhere reports whether another part of a run repairs and reports a difference.
	elsewhere func(observe.Setting[T]) bool
	// anyRun reports whether even a run that only adds repairs a difference.
	anyRun func(observe.Setting[T]) bool
	// copied reports whether the target's item is a copy, although State.Owned lacks it.
	copied func(T) bool
	// hold returns why a setting must not be changed, or "".
	hold func(observe.Setting[T]) string
}

func accessKind[T observe.Item](r *reconciler, subject, keys string) kind[T] {
	return kind[T]{subject: subject, keys: keys, access: true, elsewhere: func(s observe.Setting[T]) bool { return r.Replica == nil && s.Source != nil }}
}

// AwaitsAccept ends the message of a change that waits after a lost tail.
const AwaitsAccept = "it waits, because the source has lost records and may be a restored backup: promote the replica if it is the better copy, or else run migrate accept"

// follow returns the settings of a kind that the run has to change, and reports all that differ.
func follow[T observe.Item](r *reconciler, k kind[T], p observe.Presence, c observe.Comparison[T]) (changes []observe.Setting[T]) {
	if p != observe.Present {
		return nil
	}
	exists, reported := map[string]bool{}, map[string]bool{}
	for _, s := range c.Settings {
		if k.keys == "" && s.Equal {
			continue
		}
		key, severity, why := s.Item().Key(), Warning, ""
		acts := r.Replica != nil || k.anyRun != nil && k.anyRun(s)
		copied := s.Target != nil && k.copied != nil && k.copied(*s.Target)
		owned := copied || k.keys != "" && r.State.Owned[key]
		// The state can still have the values of a deleted mirror, which say nothing about a new one.
		edited := func() bool { return !copied && r.changed(*s.Target) }
		if exists[key] = true; acts && k.hold != nil && !s.Equal {
			why = k.hold(s)
		}
		switch {
		case !c.Listed && !owned, !s.Equal && k.elsewhere != nil && k.elsewhere(s):
			continue
		case s.Equal:
			if acts && (owned || k.adoption == "") {
				r.own(k.keys, key, fingerprint(*s.Target))
			}
			continue
		case !acts:
			why = "change that on the target, because migrate run only adds"
		case !c.Listed:
			why = "the source no longer lists them, which does not prove a removal"
		case why != "":
		case s.Target != nil && !owned:
			why = cmp.Or(k.adoption, "it was not copied, so it stays until you delete it on the target")
		case s.Source == nil && edited():
			why = "it was changed on the target, so it stays until you delete it there"
		case k.access && r.State.Notes[state.LostTail] != "":
			why, severity = AwaitsAccept, Error
		default:
			if changes, why = append(changes, s), "the change has yet to be made, has failed, or waits for another"; s.Source == nil {
				r.own(k.keys, key, fingerprint(*s.Target))
			} else if s.Target == nil || edited() {
				r.own(k.keys, key, fingerprint(*s.Source))
			} else { // either value is a copy, whenever the run is interrupted
				r.own(k.keys, key, fingerprint(*s.Source)+fingerprint(*s.Target))
			}
		}
		if message := difference(s) + "; " + why; !reported[message] {
			reported[message], r.Differences = true, append(r.Differences, Problem{Kind: Differs, Severity: severity, Subject: k.subject, Message: message})
		}
	}
	if k.keys != "" && c.Listed && (r.Replica != nil || k.anyRun != nil) {
		for key := range r.State.Owned {
			if strings.HasPrefix(key, k.keys) && !exists[key] {
				r.Disown = append(r.Disown, key)
			}
		}
	}
	return changes
}

// fingerprint identifies an item's content in the state, which must not hold credentials.
func fingerprint(item observe.Item) string {
	if item.Content() == "" {
		return ""
	}
	return strconv.FormatUint(xxh3.HashString(item.Content()), 36) + ";"
}

// own notes that the replica owns a key of a kind, and which values it has copied.
func (r *reconciler) own(keys, key, fingerprints string) {
	if keys == "" {
		return
	}
	if r.Notes = append(r.Notes, r.State.Renote("", state.CopyKey(key), fingerprints)...); !r.State.Owned[key] {
		r.Own = append(r.Own, key)
	}
}

// changed reports whether an item of the target is known to have another value than was copied.
func (r *reconciler) changed(item observe.Item) bool {
	return !strings.Contains(cmp.Or(r.State.Notes[state.CopyKey(item.Key())], fingerprint(item)), fingerprint(item))
}

func difference[T observe.Item](s observe.Setting[T]) string {
	switch {
	case s.Source == nil:
		return extraItem + s.Item().String()
	case s.Target == nil:
		return "the target lacks " + s.Item().String()
	}
	return s.Item().String() + " differs on the target"
}
