package assess

import (
	"fmt"
	"slices"

	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file has the rules for each kind of item that a run keeps equal on both sides. reconcileItems applies them to pairs
// of items, in which Source or Target is nil if that side lacks the item. It reports the differences, and returns changes.
//
// By default only a replica changes the target, and it touches an existing item only if it owns it, usually because it has
// copied it. State.OwnedKeys lists those items, each under the keyPrefix of its kind. Optional rules make exceptions:
//
//   - ignores: the difference is neither reported nor changed.
//   - anyRunMayChange: the run need not be a replica.
//   - whyLeave: the item stays as it is, and the difference is reported with this reason.
//   - countsAsOwned: the item is owned, even if the state does not list it.
//   - adoptionAdvice: an item that equals the source's is owned only once the operator has followed this advice.
//   - waitsAfterLostTail: after a lost tail, the difference is an error, and stays until the operator accepts the loss.

type (
	aclPair    = observe.ItemPair[observe.ACL]
	userPair   = observe.ItemPair[observe.User]
	topicPair  = observe.ItemPair[observe.TopicShape]
	configPair = observe.ItemPair[observe.Config]
	commitPair = observe.ItemPair[observe.Commit]

	configComparison = observe.Fact[observe.Comparison[observe.Config]]
)

// accessRules returns the rules for ACLs or quotas. A run that is not a replica adds the missing ones in another step.
func accessRules[T observe.Item](r *reconciler, subject, keyPrefix string) itemRules[T] {
	addedElsewhere := func(item observe.ItemPair[T]) bool { return !r.isReplica() && item.Source != nil }
	return itemRules[T]{subject: subject, keyPrefix: keyPrefix, waitsAfterLostTail: true, ignores: addedElsewhere}
}

func (r *reconciler) reconcileUsers(fact observe.Fact[observe.UserComparison]) []userPair {
	users := fact.Value
	if fact.Err != nil {
		r.addDifference(UserSubject, "they cannot be compared: %v", fact.Err)
	}
	// Without the source's credentials, a user that both sides have counts as equal, although the passwords may differ.
	isEqualCopy := func(user userPair) bool { return user.Equal && r.State.OwnedKeys[user.Either().Key()] }
	if r.isReplica() && users.WhyNoCredentials != "" && slices.ContainsFunc(users.Pairs, isEqualCopy) {
		r.addDifference(UserSubject, "the passwords of copied users may be out of date, "+
			"because the source does not reveal credentials: %s", users.WhyNoCredentials)
	}
	rules := itemRules[observe.User]{
		subject:            UserSubject,
		keyPrefix:          observe.UserKeyPrefix,
		waitsAfterLostTail: true,
		adoptionAdvice:     "it is a local user, which follows the source once migrate adopt has adopted it",
		whyLeave:           func(user userPair) string { return r.whyLeaveUser(user, users) },
	}
	return reconcileItems(r, rules, fact.Presence, users.Comparison)
}

func (r *reconciler) whyLeaveUser(user userPair, users observe.UserComparison) string {
	principal := security.User(user.Either().Name).String()
	switch {
	case user.Target != nil && user.Target.InUsersFile():
		return "it is in the target's sasl.users_file, so change it there"
	case user.Source != nil && users.WhyNoCredentials != "":
		return "set its password on the target, because the source does not reveal credentials: " + users.WhyNoCredentials
	case slices.Contains(r.Gateway.SuperUsers, principal) && !slices.Contains(users.SourceSuperUsers, principal):
		// A copy would let anyone who may alter the source's users take over, or lock out, a super user of the target.
		return "it is a super user only on the target, so it is never changed"
	}
	return ""
}

// reportTopics reports the topics that only the target has, or that have more partitions there. It changes nothing: a run
// creates topics and partitions before it copies, and never deletes any. Every pair has a Target.
func (r *reconciler) reportTopics(topics observe.Fact[observe.Comparison[observe.TopicShape]]) {
	rules := itemRules[observe.TopicShape]{subject: TopicsSubject, whyLeave: explainExtraPartitions}
	rules.ignores = func(topic topicPair) bool {
		if topic.Source == nil {
			return !r.isReplica() // the target of a migration may well have topics of its own
		}
		return topic.Target.PartitionCount < topic.Source.PartitionCount // the run adds them
	}
	// Without this rule, a run that is no replica would never consult whyLeave, and so not show its explanation.
	rules.anyRunMayChange = func(topicPair) bool { return true }
	reconcileItems(r, rules, topics.Presence, topics.Value)
}

func explainExtraPartitions(topic topicPair) string {
	if topic.Source == nil {
		return "" // the topic stays anyway, because no run owns it
	}
	return fmt.Sprintf("it has %d partitions there, not %d, so producers would map keys to others; "+
		"add those on the source; if the source has lost them, %s",
		topic.Target.PartitionCount, topic.Source.PartitionCount, observe.SaveAndRecopyAdvice)
}

// reconcileAllConfigs returns the changes of the cluster's defaults for topics, and of the configs of mirrors and groups.
func (r *reconciler) reconcileAllConfigs(settings observe.Settings) []configPair {
	defaults := r.reconcileConfigs(settings.TopicDefaults, r.configRules(observe.TopicDefaultKeyPrefix, r.raisedOnTarget))
	mirrors := r.reconcileMirrorConfigs(settings)
	groups := r.reconcileConfigs(settings.GroupConfigs, r.configRules(observe.GroupConfigKeyPrefix, r.raisedOnTarget))
	if len(defaults) > 0 { // which configs a mirror needs depends on the defaults, so leave them to the next Reconcile
		mirrors = nil
	}
	return slices.Concat(defaults, mirrors, groups)
}

func (r *reconciler) reconcileConfigs(configs configComparison, rules itemRules[observe.Config]) []configPair {
	if configs.Err != nil {
		r.addDifference(ConfigSubject, "some cannot be compared: %v", configs.Err)
	}
	return reconcileItems(r, rules, configs.Presence, configs.Value)
}

// configRules returns the rules that all configs share. A run leaves a config alone if the target refuses it, or if an
// operator has raised a retention limit with it, because lowering that again would delete records.
func (r *reconciler) configRules(keyPrefix string, raisedByOperator func(configPair) bool) itemRules[observe.Config] {
	whyLeave := func(config configPair) string {
		if err := r.RefusedConfigs[config.Either()]; err != nil && config.Source != nil {
			return "it is refused: " + err.Error()
		}
		if raisedByOperator(config) {
			return "the target keeps records for longer, so it stays until you change it there"
		}
		return ""
	}
	return itemRules[observe.Config]{subject: ConfigSubject, keyPrefix: keyPrefix, whyLeave: whyLeave}
}

// raisedOnTarget reports whether a retention limit was changed on the target to keep more than the source's.
func (r *reconciler) raisedOnTarget(config configPair) bool {
	if config.Source == nil || config.Target == nil {
		return false
	}
	keepsLonger := observe.KeepsLonger(config.Source.Name, config.Target.Value, config.Source.Value)
	return keepsLonger && r.editedOnTarget(*config.Target)
}

// reconcileMirrorConfigs returns the changes of the mirrors' topic-level configs, which any run may make. It keeps a longer
// retention that an operator has chosen, whether on the mirror itself or as a default of the target. TargetKeepsLonger
// compares the values in effect on the two sides, so either half of a pair can tell it.
func (r *reconciler) reconcileMirrorConfigs(settings observe.Settings) []configPair {
	targetHasOwnRetention := slices.ContainsFunc(settings.TopicDefaults.Value.Pairs, func(config configPair) bool {
		return !config.Equal && config.Target != nil && observe.IsRetention(config.Target.Name)
	})
	raisedByOperator := func(config configPair) bool {
		if config.Target == nil { // the mirror inherits the target's default
			return config.Source.TargetKeepsLonger && targetHasOwnRetention
		}
		setByOperator := !r.State.OwnedKeys[config.Target.Key()] || r.editedOnTarget(*config.Target)
		return config.Target.TargetKeepsLonger && setByOperator
	}
	rules := r.configRules(observe.TopicConfigKeyPrefix, raisedByOperator)
	rules.anyRunMayChange = func(configPair) bool { return true }
	// The state does not list the configs of a mirror that is new, or that comes from release 0.6.0. All of them are copies
	// then, because that release removed every config that the source lacks. Once reconcileConfigs has listed them, the
	// mirror gets ConfigsOwnedNote, and only the list counts.
	rules.countsAsOwned = func(config observe.Config) bool {
		return r.State.Topics[config.Topic].Notes[state.ConfigsOwnedNote] == ""
	}
	changes := r.reconcileConfigs(settings.TopicConfigs, rules)
	for _, topic := range settings.Topics.Value.Pairs {
		if settings.TopicConfigs.Present() && topic.Source != nil && topic.Source.ConfigsKnown {
			entries := r.State.EntriesToSetNote(topic.Source.Name, state.ConfigsOwnedNote, "yes")
			r.NoteEntries = append(r.NoteEntries, entries...)
		}
	}
	return changes
}

// ReconcileCommits returns the copied commits that the source has deleted since, and that a run has to remove from the
// target. There are none unless a replica does the copying, or did until the finish command took over. It also returns the
// differences between the commits of both sides, except those that already show as a group's lag.
func ReconcileCommits(snapshot *observe.Snapshot, copiedByReplica bool) (removals []commitPair, differences []Problem) {
	rules := itemRules[observe.Commit]{subject: GroupsSubject, waitsAfterLostTail: true}
	// A commit on the target counts as copied if its group is not in use there, so that only a run can have made it.
	rules.countsAsOwned = func(commit observe.Commit) bool { return commit.CountsAsCopied }
	rules.ignores = func(commit commitPair) bool {
		if commit.Source == nil { // in a migration, groups switch one by one, and then commit on the target
			return !copiedByReplica && !commit.Target.CountsAsCopied
		}
		// The run copies the source's commits in another step. But after a lost tail it moves no group back until the
		// operator accepts the loss, so only that difference is reported here.
		movesBack := commit.Target != nil && commit.Target.CountsAsCopied && commit.Source.Offset < commit.Target.Offset
		waitsForOperator := movesBack && snapshot.State.HasLostTail()
		return !waitsForOperator
	}
	// This reconciler never counts as a replica, so anyRunMayChange alone decides. It also allows a commit that
	// would move back, only so that the reason reported for it is the lost tail.
	r := &reconciler{SettingRules: SettingRules{State: snapshot.State}}
	rules.anyRunMayChange = func(commit commitPair) bool { return copiedByReplica || commit.Source != nil }
	removals = reconcileItems(r, rules, snapshot.CommitComparison.Presence, snapshot.CommitComparison.Value)
	return removals, r.Differences
}
