package act

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/tailguard"
	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file keeps the settings of a target with mirrors equal to the source's. The settings are the topics, configs,
// ACLs, quotas and users, and each single one is an item. Run.compareSettings calls sync every few intervals.
//
// The target can also have items of its own, such as a local user, which must stay. So the state lists a key, which is
// a string that identifies the item, for each item that the replica has copied. The replica owns those items, and never
// removes any other. To disown an item is to drop its key from the list.

// settingsSync reads the settings of both sides, and makes the changes that assess.Reconcile decides on.
type settingsSync struct {
	*setup
	// guard holds back changes that may come from a restored backup of the source.
	guard *tailguard.Guard
	// refused has the configs that the target has rejected, each with its error.
	refused map[observe.Config]error
	// absent has the keys of the owned items that neither side has, each with the time when that was first seen.
	absent map[string]time.Time
	// differences are the items that still differed after the last sync, and failures are its errors.
	differences []assess.Problem
	failures    []assess.Finding
	// configsCompared is true for each topic whose configs the last sync has compared.
	configsCompared map[string]bool
	// usersCompared is true if the last sync has compared the users.
	usersCompared bool
}

// sync compares and changes the settings in passes, because one change may have to wait for another. For example,
// permissions are taken away before others are granted. sync stops after a pass that changes nothing, and returns the
// settings that this pass has read.
func (y *settingsSync) sync(ctx context.Context, s *observe.Snapshot) (settings observe.Settings, err error) {
	// A target is independent once it has been promoted and has no mirror left. The source's access is then outdated.
	independent := y.targetIsIndependent(s)
	// Only a replica that still follows its source syncs all settings. Any other run syncs only topics and their
	// configs.
	all := y.isReplica() && !independent
	progress := true
	for pass := 0; progress; pass++ {
		settings, err = y.read(ctx, s, all)
		if err != nil {
			return settings, err
		}
		progress, err = y.reconcile(ctx, s, settings, all, pass)
		if err != nil {
			return settings, err
		}
	}
	y.configsCompared = map[string]bool{}
	for _, t := range settings.Topics.Value.Pairs {
		y.configsCompared[t.Either().Name] = t.Source != nil && t.Source.ConfigsKnown
	}
	if !y.pair.Options.InGateway() {
		return settings, nil
	}
	// The rest is only for an in-gateway replica.
	failures, err := expireMirrorsOfDeletedTopics(ctx, y.pair, s)
	y.failures = append(y.failures, failures...)
	if independent && err == nil {
		y.failures = append(y.failures, assess.Finding{Severity: assess.Error, Subject: assess.TopicsSubject,
			Message: "no live mirror is left beside the promoted topics, so ACLs, quotas and users are not copied; run migrate promote, or create a topic on the source"})
	}
	return settings, err
}

// read reads the settings of both sides for one pass. It always reads the topics, their configs, the ACLs and the
// quotas. If all is true, it adds the users, and the configs of groups, of brokers and of the cluster.
func (y *settingsSync) read(ctx context.Context, s *observe.Snapshot, all bool) (observe.Settings, error) {
	settings, err := y.observer.CompareSettings(ctx, s.Scope, all)
	if err != nil {
		return settings, err
	}
	if err := y.observer.CompareTopics(ctx, s, &settings); err != nil {
		return settings, err
	}
	if all {
		settings.Brokers, err = y.observer.ReadBrokers(ctx, s.SourceMetadata, s.TargetMetadata, assess.BrokerConfigNames())
		if err != nil {
			return settings, err
		}
	}
	// The state is read last, because an operator may have changed it meanwhile, for example to accept a lost tail. The
	// read also fails if promote has taken over, after which the target's settings must not be overwritten.
	return settings, y.pair.StateLog.Refresh(ctx)
}

// reconcile makes the changes of one pass, and reports whether any has succeeded. Unless all is true, it covers only
// the topics and their configs. After assess.MaxPasses passes, it only notes the differences, so that sync ends.
func (y *settingsSync) reconcile(ctx context.Context, s *observe.Snapshot, settings observe.Settings, all bool, pass int) (progress bool, err error) {
	var failures assess.Findings
	compared := observe.Settings{Topics: settings.Topics, TopicConfigs: settings.TopicConfigs}
	if all {
		compared = settings
		assess.ReportUnreadable(settings.ACLs, settings.Quotas, &failures) // adds a failure if either could not be read
	}
	c, err := y.changes(ctx, s, compared)
	if err != nil {
		return false, err
	}
	if pass < assess.MaxPasses {
		progress, err = y.apply(ctx, c, &failures)
	}
	y.differences, y.failures = c.Differences, failures.Sorted()
	y.usersCompared = settings.Users.Known()
	return progress, err
}

// hasUncomparedMirror reports whether there is a mirror whose configs can be compared now, but were not by the last
// sync. That happens if the mirror is new, or if its configs could not be read then.
func (y *settingsSync) hasUncomparedMirror(s *observe.Snapshot) bool {
	return slices.ContainsFunc(s.Topics, func(t *observe.Topic) bool {
		if !t.IsLiveMirror() || !t.SourceConfigs.Known() {
			return false
		}
		// The first comparison of a mirror's configs sets this note, when it lists those that the replica owns.
		neverCompared := t.Stored.Notes[state.ConfigsOwnedNote] == ""
		return !y.configsCompared[t.Name] || neverCompared
	})
}

// changes returns the changes that the target needs. Changes of ACLs, quotas and users may come from a restored backup
// of the source, so they are left out unless the guard allows them.
func (y *settingsSync) changes(ctx context.Context, s *observe.Snapshot, settings observe.Settings) (assess.Changes, error) {
	rules := assess.SettingRules{Gateway: y.pair.Options.Gateway, State: s.State, RefusedConfigs: y.refused}
	c := assess.Reconcile(settings, rules)
	if len(c.ACLs)+len(c.Quotas)+len(c.Users) == 0 {
		return c, nil
	}
	allowed, err := y.guard.Allows(ctx, s)
	if !allowed {
		// The guard may have just noted a lost tail in s.State. Reconcile takes that note into account, so its first
		// result may be out of date.
		c = assess.Reconcile(settings, rules)
		c.ACLs, c.Quotas, c.Users = nil, nil, nil
	}
	return c, err
}

// apply first stores which items the replica owns, and then changes the target. In the other order, a run that is
// killed in between would leave a copied item that is not listed. The next run would take that item for the target's
// own, and never remove it.
func (y *settingsSync) apply(ctx context.Context, c assess.Changes, failures *assess.Findings) (progress bool, err error) {
	// Neither side has the items of c.KeysToDisown any more.
	//
	// Each owned item also has a note with a hash of its copied value, which goes with its key. c.NoteEntries sets
	// those notes, and the loop removes the notes of the dropped keys.
	gone := y.longGone(c.KeysToDisown)
	entries := slices.Concat(state.OwnershipEntries(c.KeysToOwn, true), c.NoteEntries, state.OwnershipEntries(gone, false))
	for _, key := range gone {
		entries = append(entries, y.pair.State().EntriesToSetNote("", state.CopiedValuesNote(key), "")...)
	}
	if err := y.pair.StateLog.Append(ctx, entries...); err != nil {
		return false, err
	}
	// Apply adds each config that the target rejects to y.refused, for later passes, and its errors to failures.
	progress, err = y.target.Apply(ctx, c, y.refused, failures)
	// A config that belongs to neither a group nor a topic is a default of the cluster.
	isDefault := func(s observe.ItemPair[observe.Config]) bool { return s.Either().Group == "" && s.Either().Topic == "" }
	if err == nil && slices.ContainsFunc(c.Configs, isDefault) {
		err = y.profile.ReadDefaults(ctx) // the defaults decide which configs a new topic must override
	}
	return progress, err
}

// writeBack is well above the time that an operating system takes to write a change to disk without an fsync.
const writeBack = 5 * time.Minute

// longGone takes the keys of the owned items that neither side has, and returns those that the replica can disown.
//
// The target fsyncs the state topic, but perhaps not the removal of an item. If a power failure brought a
// disowned item back, the replica would never remove it again. So the key is kept for writeBack. A user is
// disowned at once, because the replica must never change a new local user of the same name.
func (y *settingsSync) longGone(keys []string) (gone []string) {
	absent := make(map[string]time.Time, len(keys))
	for _, key := range keys {
		absent[key] = cmp.Or(y.absent[key], time.Now())
		isUser := strings.HasPrefix(key, observe.UserKeyPrefix)
		if time.Since(absent[key]) >= writeBack || isUser {
			gone = append(gone, key)
		}
	}
	y.absent = absent
	return gone
}
