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

// settingsSync keeps the settings of a target with mirrors equal to the source's. It reads them on both sides, and makes
// the changes that assess.Reconcile decides on. Each topic, config, ACL, quota or user is an item, identified by a key.
//
// The target can also have items of its own, such as a local user, which must stay. So the state lists the key of each
// copied item. The replica owns those items, and never removes any other. To disown an item is to drop its key.
type settingsSync struct {
	env            *environment
	tailGuard      *tailguard.Guard         // checks that the source has lost no tail
	refusedConfigs map[observe.Config]error // those that the target has rejected
	absentSince    map[string]time.Time     // by key, for the owned items that neither side has

	// These are the results of the last sync.
	differences     []assess.Problem // the items that still differ
	failures        []assess.Finding
	configsCompared map[string]bool // by topic
	usersCompared   bool
}

// syncAndStoreSettings makes the target's settings equal to the source's as far as it may, and stores what remains different.
func (r *Run) syncAndStoreSettings(ctx context.Context, snapshot *observe.Snapshot) error {
	settings, err := r.settings.sync(ctx, snapshot)
	if err != nil {
		return err
	}
	return r.recorder.storeSourceSummary(ctx, snapshot, settings)
}

// sync compares and changes the settings repeatedly, because one change may have to wait for another. For example,
// permissions are taken away before others are granted. It stops after an iteration that changes nothing, and returns
// the settings that this iteration has read.
func (s *settingsSync) sync(ctx context.Context, snapshot *observe.Snapshot) (settings observe.Settings, err error) {
	// Only a mirroring run syncs more than topics and their configs. It stops that at a failover: when topics have been promoted
	// and no mirror is left to follow. Clients then use the target, so the source's access is out of date.
	failedOver := s.env.hasFailedOver(snapshot)
	syncAll := s.env.kind.is(mirroring) && !failedOver
	changed := true
	for pass := 0; changed; pass++ {
		settings, err = s.read(ctx, snapshot, syncAll)
		if err != nil {
			return settings, err
		}
		changed, err = s.reconcile(ctx, snapshot, settings, syncAll, pass)
		if err != nil {
			return settings, err
		}
	}
	s.configsCompared = map[string]bool{}
	for _, topic := range settings.Topics.Value.Pairs {
		s.configsCompared[topic.Either().Name] = topic.Source != nil && topic.Source.ConfigsKnown
	}
	if !s.env.kind.is(replica) {
		return settings, nil
	}
	// If the source has deleted a topic, the mirror stays, so a replica applies its retention.
	failures, err := expireMirrorsOfDeletedTopics(ctx, s.env.pair, snapshot)
	s.failures = append(s.failures, failures...)
	if failedOver && err == nil {
		s.reportAccessNotCopied()
	}
	return settings, err
}

func (s *settingsSync) reportAccessNotCopied() {
	const message = "no live mirror is left beside the promoted topics, so ACLs, quotas and users are not copied; " +
		"run migrate promote, or create a topic on the source"
	s.failures = append(s.failures, assess.Finding{Severity: assess.Error, Subject: assess.TopicsSubject, Message: message})
}

// read reads the topics, their configs, the ACLs and the quotas of both sides. With syncAll, it adds the users, and the
// configs of groups, of brokers and of the cluster. The ACLs and quotas are needed even without syncAll, because the
// review stores how they differ, for the promote command, which cannot ask the source.
func (s *settingsSync) read(ctx context.Context, snapshot *observe.Snapshot, syncAll bool) (observe.Settings, error) {
	observer := s.env.observer
	settings, err := observer.CompareSettings(ctx, snapshot.Scope, syncAll)
	if err != nil {
		return settings, err
	}
	if err := observer.CompareTopics(ctx, snapshot, &settings); err != nil {
		return settings, err
	}
	if syncAll {
		names := assess.BrokerConfigNames()
		settings.Brokers, err = observer.ReadBrokers(ctx, snapshot.SourceMetadata, snapshot.TargetMetadata, names)
		if err != nil {
			return settings, err
		}
	}
	// The state is read last, because an operator may have changed it meanwhile, for example to accept a lost tail. The
	// read also fails if promote has taken over, after which the target's settings must not be overwritten.
	return settings, s.env.pair.StateLog.Refresh(ctx)
}

// reconcile makes the changes of one iteration of sync. After assess.MaxPasses iterations, it only notes the
// differences, so that sync ends.
func (s *settingsSync) reconcile(
	ctx context.Context, snapshot *observe.Snapshot, settings observe.Settings, syncAll bool, pass int,
) (changed bool, _ error) {
	var failures assess.Findings
	toSync := observe.Settings{Topics: settings.Topics, TopicConfigs: settings.TopicConfigs}
	if syncAll {
		toSync = settings
		assess.ReportUnreadable(settings.ACLs, settings.Quotas, &failures)
	}
	changes, err := s.allowedChanges(ctx, snapshot, toSync)
	if err != nil {
		return false, err
	}
	if pass < assess.MaxPasses {
		changed, err = s.apply(ctx, changes, &failures)
	}
	s.differences, s.failures = changes.Differences, failures.Sorted()
	s.usersCompared = settings.Users.Known()
	return changed, err
}

// allowedChanges returns the changes that the target needs. Those of access may come from a restored backup of the
// source, so they are left out unless the guard allows them.
func (s *settingsSync) allowedChanges(
	ctx context.Context, snapshot *observe.Snapshot, settings observe.Settings,
) (assess.Changes, error) {
	rules := assess.SettingRules{
		Gateway: s.env.pair.Options.Gateway, State: snapshot.State, RefusedConfigs: s.refusedConfigs,
	}
	changes := assess.Reconcile(settings, rules)
	changesAccess := len(changes.ACLs) > 0 || len(changes.Quotas) > 0 || len(changes.Users) > 0
	if !changesAccess {
		return changes, nil
	}
	allowed, err := s.tailGuard.Allows(ctx, snapshot)
	if !allowed {
		// If the guard has just found a lost tail, it has stored that in rules.State. Reconcile again, so that the
		// differences tell the operator that the changes wait until the loss is accepted.
		changes = assess.Reconcile(settings, rules)
		changes.ACLs, changes.Quotas, changes.Users = nil, nil, nil
	}
	return changes, err
}

// apply first stores which items the replica owns, and then changes the target. In the other order, a run that is
// killed in between would leave a copied item that the next run takes for the target's own, and never removes. apply
// reports whether any change has succeeded.
func (s *settingsSync) apply(ctx context.Context, changes assess.Changes, failures *assess.Findings) (bool, error) {
	toDisown := s.safeToDisown(changes.KeysToDisown)
	own, disown := state.OwnershipEntries(changes.KeysToOwn, true), state.OwnershipEntries(toDisown, false)
	entries := slices.Concat(own, changes.NoteEntries, disown)
	for _, key := range toDisown { // also clear the note with the hash of the item's value, which belongs to no topic
		entries = append(entries, s.env.pair.State().EntriesToSetNote(state.NoTopic, state.CopiedValuesNote(key), "")...)
	}
	if err := s.env.pair.StateLog.Append(ctx, entries...); err != nil {
		return false, err
	}
	// Apply adds the configs that the target rejects to refusedConfigs, and its errors to failures.
	changed, err := s.env.provisioner.Apply(ctx, changes, s.refusedConfigs, failures)
	if err == nil && slices.ContainsFunc(changes.Configs, isClusterDefault) {
		err = s.env.profile.ReadDefaults(ctx) // the defaults decide which configs a new topic must override
	}
	return changed, err
}

// safeToDisown takes the keys of the owned items that neither side has, and returns those that can be dropped now.
//
// The target fsyncs the state topic, but perhaps not the removal of an item. If a power failure brought a disowned item
// back, the replica would never remove it again. So the key stays until the removal is surely on disk. A user is
// disowned at once, because the replica must never change a new local user of the same name.
func (s *settingsSync) safeToDisown(keys []string) (safe []string) {
	const surelyOnDiskAfter = 5 * time.Minute
	absentSince := make(map[string]time.Time, len(keys))
	for _, key := range keys {
		absentSince[key] = cmp.Or(s.absentSince[key], time.Now())
		if time.Since(absentSince[key]) >= surelyOnDiskAfter || strings.HasPrefix(key, observe.UserKeyPrefix) {
			safe = append(safe, key)
		}
	}
	s.absentSince = absentSince
	return safe
}

func isClusterDefault(config observe.ItemPair[observe.Config]) bool {
	return config.Either().Group == "" && config.Either().Topic == ""
}

// hasUncomparedMirror reports whether a mirror that still follows its source has configs that can be compared now, but were
// not by the last sync. That happens if the mirror is new, or if its configs could not be read then.
func (s *settingsSync) hasUncomparedMirror(snapshot *observe.Snapshot) bool {
	return slices.ContainsFunc(snapshot.Topics, func(topic *observe.Topic) bool {
		if !topic.IsLiveMirror() || !topic.SourceConfigs.Known() {
			return false
		}
		neverCompared := topic.Stored.Notes[state.ConfigsOwnedNote] == "" // the first comparison sets this note
		return !s.configsCompared[topic.Name] || neverCompared
	})
}
