package assess

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/feature/migrate/observe"
	"github.com/iggykafka/gateway/internal/feature/migrate/pair"
)

// This file decides which ACLs, quotas, users and configs a replica changes. It changes only those
// that it owns: those that it has copied, or found equal to the source's, and users that an operator
// has adopted. Everything else that differs is reported.

// SettingRules is what Reconcile depends on, beside the settings.
type SettingRules struct {
	// Replica is nil for a run that only adds ACLs and quotas. That gets only the differences.
	Replica *pair.Replica
	// Owned has the keys of the items that the replica owns.
	Owned map[string]bool
	// Refused says why the target does not take some configs.
	Refused map[observe.Config]error
}

// Changes are the next steps towards the source's settings. Each makes one setting like the source's, or
// removes it if it has no Source. Any of them may be made, in any order. Further steps may wait for these.
type Changes struct {
	// Own are keys to be stored before any change. Disown are those of items that neither side has.
	Own, Disown []string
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
	r.ACLs = follow(r, kind[observe.ACL]{subject: ACLSubject, keys: observe.ACLKeys, added: true}, s.ACLs.Presence, s.ACLs.Value.Comparison)
	r.Quotas = follow(r, kind[observe.Quota]{subject: QuotaSubject, keys: observe.QuotaKeys, added: true}, s.Quotas.Presence, s.Quotas.Value.Comparison)
	r.users(s.Users)
	r.configs(observe.DefaultKeys, s.Defaults)
	r.configs(observe.GroupKeys, s.GroupConfigs)
	if r.Replica != nil {
		r.order(s.ACLs.Value.Settings)
	}
	return r.Changes
}

func (r *reconciler) differs(subject, format string, args ...any) {
	r.Differences = append(r.Differences, problem(Differs, Warning, subject, format, args...))
}

// kind has what differs between the kinds of settings.
type kind[T observe.Item] struct {
	subject, keys string
	// added says that a run which only adds copies them too.
	added bool
	// adoption, unless empty, says how an operator makes the replica own one. Being equal is then not enough.
	adoption string
	// hold, unless nil, returns why a setting must not be changed, or "".
	hold func(observe.Setting[T]) string
}

// follow returns the settings of a kind that the replica has to change, and reports all that differ.
func follow[T observe.Item](r *reconciler, k kind[T], p observe.Presence, c observe.Comparison[T]) (changes []observe.Setting[T]) {
	exists := map[string]bool{}
	for _, s := range c.Settings {
		key := s.Item().Key()
		exists[key] = true
		var why string
		if r.Replica != nil && k.hold != nil {
			why = k.hold(s)
		}
		switch owned := r.Owned[key]; {
		case p != observe.Present, !c.Listed && !owned, r.Replica == nil && k.added && s.Source != nil:
			continue
		case s.Equal:
			if r.Replica != nil && !owned && k.adoption == "" {
				r.Own = append(r.Own, key)
			}
			continue
		case r.Replica == nil:
			why = "change that on the target, because migrate run only adds ACLs and quotas"
		case !c.Listed:
			why = "the source no longer lists them, which does not prove a removal"
		case why != "":
		case s.Target != nil && !owned:
			why = cmp.Or(k.adoption, "it was not copied, so it stays until you delete it on the target")
		default:
			if changes = append(changes, s); !owned {
				r.Own = append(r.Own, key)
			}
			why = "the change has failed, or waits for another"
		}
		r.differs(k.subject, "%s; %s", difference(s), why)
	}
	for key := range r.Owned {
		if r.Replica != nil && p == observe.Present && c.Listed && strings.HasPrefix(key, k.keys) && !exists[key] {
			r.Disown = append(r.Disown, key)
		}
	}
	return changes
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

func (r *reconciler) users(f observe.Fact[observe.UserComparison]) {
	c := f.Value
	if f.Reason != nil {
		r.differs(UserSubject, "they cannot be compared: %v", f.Reason)
	}
	if r.Replica != nil && c.Withheld != "" && slices.ContainsFunc(c.Settings, func(s observe.Setting[observe.User]) bool { return s.Equal && r.Owned[s.Item().Key()] }) {
		r.differs(UserSubject, "the passwords of copied users may be out of date, because the source does not reveal credentials: %s", c.Withheld)
	}
	r.Users = follow(r, kind[observe.User]{
		subject: UserSubject, keys: observe.UserKeys, adoption: "it is a local user, which follows the source once migrate adopt has adopted it",
		hold: func(s observe.Setting[observe.User]) string {
			switch principal := security.User(s.Item().Name).String(); {
			case s.Target != nil && s.Target.InFile():
				return "it is in the target's sasl.users_file, so change it there"
			case s.Source != nil && c.Withheld != "":
				return fmt.Sprint("set its password on the target, because the source does not reveal credentials: ", c.Withheld)
			case slices.Contains(r.Replica.SuperUsers, principal) && !slices.Contains(c.SuperUsers, principal):
				// Whoever may alter the source's users would gain or take away all permissions on the target.
				return "it is a super user only on the target, so it is never changed"
			}
			return ""
		},
	}, f.Presence, c.Comparison)
}

func (r *reconciler) configs(keys string, f observe.Fact[observe.Comparison[observe.Config]]) {
	if f.Reason != nil {
		r.differs(ConfigSubject, "some cannot be compared: %v", f.Reason)
	}
	r.Configs = append(r.Configs, follow(r, kind[observe.Config]{subject: ConfigSubject, keys: keys, hold: func(s observe.Setting[observe.Config]) string {
		if err := r.Refused[s.Item()]; err != nil && s.Source != nil {
			return "it is refused: " + err.Error()
		}
		return ""
	}}, f.Presence, f.Value)...)
}
