package assess

import (
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file decides which settings a run changes on the target. A run passes the comparison of both sides to Reconcile,
// makes the changes that it returns, and compares again. The status command only shows the differences.

// SettingRules is what Reconcile depends on, beside the settings.
type SettingRules struct {
	// Gateway describes the gateway in which a replica runs. It is nil for any other run, such as migrate run.
	// Such a run adds the missing ACLs and quotas by itself, so reconcileItems returns no changes of those for it.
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
	// KeysToOwn identify the items that the replica begins to own. NoteEntries store hashes of the copied values, by which
	// a later run can tell a copy from an operator's edit. The run must write both to the state before it makes any change.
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
// permissions for a new password. If none fails, this many iterations are enough for the longest such chain.
const MaxPasses = 6

// reconciler holds one call of Reconcile. Each step returns its changes, and adds the rest, such as Differences, in place.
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
	for _, acl := range acls.Value.HeldBack {
		r.addDifference(ACLSubject, heldBackFormat, acl)
	}
	if acls.Present() {
		r.ACLs = reconcileAccess(r, ACLSubject, observe.ACLKeyPrefix, acls.Value.Comparison)
	}
	if quotas.Present() {
		r.Quotas = reconcileAccess(r, QuotaSubject, observe.QuotaKeyPrefix, quotas.Value.Comparison)
	}
	r.Users = r.reconcileUsers(settings.Users)
	r.reportTopics(settings.Topics)
	// Ignore a cluster-wide default that an operator has set on the target to match the source's server.properties.
	relevant := settings
	relevant.TopicDefaults.Value.Pairs = r.withoutMatchedDefaults(settings)
	r.reportBrokers(relevant)
	r.Configs = r.reconcileAllConfigs(relevant)
	if r.isReplica() {
		r.dropChangesThatWait(acls.Value.Pairs) // for example, a new permission waits for its user's new password
	}
	return r.Changes
}

func (r *reconciler) addDifference(subject, format string, args ...any) {
	r.Differences = append(r.Differences, newProblem(Differs, Warning, subject, format, args...))
}
