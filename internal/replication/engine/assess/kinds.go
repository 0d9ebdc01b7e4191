package assess

import (
	"fmt"
	"slices"

	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// This file reconciles ACLs, quotas, users and topics. For each kind it fills in itemRules and calls reconcileItems, which
// reports the differences, and returns the pairs that the run may change. By default only a replica may, and only if
// the target lacks the item or the replica owns it. The rules make exceptions.

type (
	aclPair    = observe.ItemPair[observe.ACL]
	userPair   = observe.ItemPair[observe.User]
	topicPair  = observe.ItemPair[observe.TopicShape]
	configPair = observe.ItemPair[observe.Config]
	commitPair = observe.ItemPair[observe.Commit]
)

// accessRules returns the rules for ACLs or quotas. For a run that is not a replica, package act copies the source's
// items, so the only differences left to report here are the items that the source lacks.
func accessRules[T observe.Item](r *reconciler, subject, keyPrefix string) itemRules[T] {
	addedElsewhere := func(item observe.ItemPair[T]) bool { return !r.isReplica() && item.Source != nil }
	return itemRules[T]{subject: subject, keyPrefix: keyPrefix, waitsAfterLostTail: true, skipsDifference: addedElsewhere}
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
		whyKeepTarget:      func(user userPair) string { return r.whyKeepTargetUser(user, users) },
	}
	return reconcileItems(r, rules, fact.Presence, users.Comparison)
}

func (r *reconciler) whyKeepTargetUser(user userPair, users observe.UserComparison) string {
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
	rules := itemRules[observe.TopicShape]{subject: TopicsSubject, whyKeepTarget: explainExtraPartitions}
	rules.skipsDifference = r.isHarmless
	// This only selects the message, because the changes that reconcileItems returns are dropped. Without it, a run that
	// is not a replica would report "migrate run only adds" in place of the advice from explainExtraPartitions.
	rules.nonReplicaMayChange = func(topicPair) bool { return true }
	reconcileItems(r, rules, topics.Presence, topics.Value)
}

// isHarmless reports whether a difference between two topics needs no report.
func (r *reconciler) isHarmless(topic topicPair) bool {
	if topic.Source == nil {
		return !r.isReplica() // the target of a migration may well have topics of its own
	}
	return topic.Target.PartitionCount < topic.Source.PartitionCount // the run adds them
}

func explainExtraPartitions(topic topicPair) string {
	if topic.Source == nil {
		return "" // the topic stays anyway, because no run owns it
	}
	return fmt.Sprintf("it has %d partitions there, not %d, so producers would map keys to others; "+
		"add those on the source; if the source has lost them, %s",
		topic.Target.PartitionCount, topic.Source.PartitionCount, observe.SaveAndRecopyAdvice)
}
