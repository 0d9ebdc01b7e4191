package assess

import (
	"fmt"
	"slices"

	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// This file reconciles ACLs, quotas, users and topics. Only a replica changes the first three here, and only if the
// target lacks the item or the replica owns it; see reconcileItems. Differences between topics are only reported.

type (
	aclPair    = observe.ItemPair[observe.ACL]
	userPair   = observe.ItemPair[observe.User]
	topicPair  = observe.ItemPair[observe.TopicShape]
	configPair = observe.ItemPair[observe.Config]
	commitPair = observe.ItemPair[observe.Commit]
)

// reconcileAccess returns the changes of the ACLs or of the quotas.
func reconcileAccess[T observe.Item](
	r *reconciler, subject, keyPrefix string, comparison observe.Comparison[T],
) []observe.ItemPair[T] {
	items := candidatesOf(comparison.Pairs)
	// For a run that is not a replica, package act copies the source's items. So the only differences left to report
	// here are the items that the source lacks.
	if !r.isReplica() {
		items = slices.DeleteFunc(items, func(item candidate[T]) bool { return item.Source != nil })
	}
	rules := itemRules{
		subject: subject, keyPrefix: keyPrefix, sourceListed: comparison.SourceListed,
		runMayChange: r.isReplica(), waitsAfterLostTail: true,
	}
	return reconcileItems(r, rules, items)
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
	if !fact.Present() {
		return nil
	}
	items := candidatesOf(users.Pairs)
	for i, user := range users.Pairs {
		if r.isReplica() && !user.Equal {
			items[i].whyKeepTarget = r.whyKeepTargetUser(user, users)
		}
	}
	rules := itemRules{
		subject: UserSubject, keyPrefix: observe.UserKeyPrefix, sourceListed: users.SourceListed,
		runMayChange: r.isReplica(), waitsAfterLostTail: true,
		adoptionAdvice: "it is a local user, which follows the source once migrate adopt has adopted it",
	}
	return reconcileItems(r, rules, items)
}

// whyKeepTargetUser returns why a replica must not change a user that differs, or "".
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
	if !topics.Present() {
		return
	}
	for _, topic := range topics.Value.Pairs {
		if !topic.Equal && !r.isHarmless(topic) {
			r.addDifference(TopicsSubject, "%s; %s", describeDifference(topic), adviceOnTopic(topic))
		}
	}
}

// isHarmless reports whether a difference between two topics needs no report.
func (r *reconciler) isHarmless(topic topicPair) bool {
	if topic.Source == nil {
		return !r.isReplica() // the target of a migration may well have topics of its own
	}
	return topic.Target.PartitionCount < topic.Source.PartitionCount // the run adds them
}

// adviceOnTopic says what to do about a topic that only the target has, or that has more partitions there.
func adviceOnTopic(topic topicPair) string {
	if topic.Source == nil {
		return notCopiedMessage
	}
	return fmt.Sprintf("it has %d partitions there, not %d, so producers would map keys to others; "+
		"add those on the source; if the source has lost them, %s",
		topic.Target.PartitionCount, topic.Source.PartitionCount, observe.SaveAndRecopyAdvice)
}
