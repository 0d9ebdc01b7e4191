package assess

import (
	"fmt"
	"slices"

	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file has the rules by which a run makes users, topics, configs and commits on the target like the source's. Each
// sort of item has its itemRules. The function reconcileItems (settings.go) applies them: it reports the differences and
// returns the changes. For an item that differs, it takes these steps in order, and stops at the first that applies.
//
//  1. If the difference is handledElsewhere in the run, it is ignored.
//  2. If the run is not a replica, the difference is only reported, unless anyRunRepairs it.
//  3. If whyKeep returns a reason why the item must stay as it is, the difference is reported with that reason.
//  4. If the target has the item, and it is not owned, the difference is only reported. The item is owned if the state
//     lists it, or if isUnlistedCopy returns true.
//  5. Otherwise reconcileItems reports the difference and returns the change. It withholds the change if that would
//     remove an item that was edited on the target, or if it must wait after a lost tail.
//
// If the source cannot list a sort of item at all, reconcileItems changes none of them, and reports only the owned ones.
//
// In a pair, Source or Target is nil if that side lacks the item. The receiver r collects the changes and differences
// of one call of Reconcile.

type (
	topicPair  = observe.ItemPair[observe.TopicShape]
	configPair = observe.ItemPair[observe.Config]
	commitPair = observe.ItemPair[observe.Commit]
)

// reconcileUsers finds the changes and differences of the SCRAM users.
func (r *reconciler) reconcileUsers(f observe.Fact[observe.UserComparison]) {
	c := f.Value
	if f.Err != nil {
		r.addDifference(UserSubject, "they cannot be compared: %v", f.Err)
	}
	isCopy := func(s userPair) bool { return s.Equal && r.State.OwnedKeys[s.Either().Key()] }
	// Without the source's credentials, a user that both sides have counts as equal, although the passwords may differ.
	// So warn if the replica has copied such a user.
	if r.inGateway() && c.WhyNoCredentials != "" && slices.ContainsFunc(c.Pairs, isCopy) {
		r.addDifference(UserSubject, "the passwords of copied users may be out of date, because the source does not reveal credentials: %s", c.WhyNoCredentials)
	}
	k := itemRules[observe.User]{
		subject:            UserSubject,
		keyPrefix:          observe.UserKeyPrefix,
		waitsAfterLostTail: true,
		adoptionAdvice:     "it is a local user, which follows the source once migrate adopt has adopted it",
		whyKeep:            func(s userPair) string { return r.whyKeepUser(s, c) },
	}
	r.Users = reconcileItems(r, k, f.Presence, c.Comparison)
}

// whyKeepUser returns why a replica must not change a user, or "".
func (r *reconciler) whyKeepUser(s userPair, c observe.UserComparison) string {
	principal := security.User(s.Either().Name).String()
	switch {
	case s.Target != nil && s.Target.InUsersFile():
		return "it is in the target's sasl.users_file, so change it there"
	case s.Source != nil && c.WhyNoCredentials != "":
		return fmt.Sprint("set its password on the target, because the source does not reveal credentials: ", c.WhyNoCredentials)
	case slices.Contains(r.Gateway.SuperUsers, principal) && !slices.Contains(c.SourceSuperUsers, principal):
		// A copy would let anyone who may alter the source's users take over, or lock out, a super user of the target.
		return "it is a super user only on the target, so it is never changed"
	}
	return ""
}

// reportTopics reports the topics that only the target has, or that have more partitions there. It changes nothing: a run
// creates topics and partitions before it copies, and never deletes any.
func (r *reconciler) reportTopics(f observe.Fact[observe.Comparison[observe.TopicShape]]) {
	reconcileItems(r, itemRules[observe.TopicShape]{
		subject: TopicsSubject,
		handledElsewhere: func(s topicPair) bool {
			if s.Source == nil {
				return !r.inGateway() // the target of a migration may well have topics of its own
			}
			return s.Target.PartitionCount < s.Source.PartitionCount // the run adds them
		},
		// This lets every run get past step 2 above, so that whyKeep can explain the difference. A topic that only the
		// target has is never owned, and so stops at step 4.
		anyRunRepairs: func(topicPair) bool { return true },
		whyKeep: func(s topicPair) string {
			if s.Source == nil {
				return ""
			}
			return fmt.Sprintf("it has %d partitions there, not %d, so producers would map keys to others; add those on the source; if the source has lost them, %s",
				s.Target.PartitionCount, s.Source.PartitionCount, observe.SaveAndRecopyAdvice)
		},
	}, f.Presence, f.Value)
}

// reconcileConfigs finds the changes of one sort of configs. keys says which: it is observe.TopicDefaultKeyPrefix for the
// topic defaults, observe.GroupConfigKeyPrefix for those of groups, or observe.TopicConfigKeyPrefix for those of mirrors.
//
// keepsLonger reports whether an operator has made the target keep records for longer than the source does. A run
// leaves such a config alone, because changing it would delete records.
func (r *reconciler) reconcileConfigs(keys string, f observe.Fact[observe.Comparison[observe.Config]], keepsLonger func(configPair) bool) {
	if f.Err != nil {
		r.addDifference(ConfigSubject, "some cannot be compared: %v", f.Err)
	}
	k := itemRules[observe.Config]{subject: ConfigSubject, keyPrefix: keys}
	k.whyKeep = func(s configPair) string {
		if err := r.RefusedConfigs[s.Either()]; err != nil && s.Source != nil {
			return "it is refused: " + err.Error()
		}
		if keepsLonger(s) {
			return "the target keeps records for longer, so it stays until you change it there"
		}
		return ""
	}
	if keys == observe.TopicConfigKeyPrefix { // those of mirrors
		k.anyRunRepairs = func(configPair) bool { return true }
		// ConfigsOwnedNote says that State.OwnedKeys lists the copied configs of a mirror. Without that note, all its
		// configs count as copied. That is right in both cases in which it is missing: a run has just created the
		// mirror, or the mirror comes from release 0.6.0, which removed every config that the source lacks.
		k.isUnlistedCopy = func(c observe.Config) bool { return r.State.Topics[c.Topic].Notes[state.ConfigsOwnedNote] == "" }
	}
	r.Configs = append(r.Configs, reconcileItems(r, k, f.Presence, f.Value)...)
}

// raisedOnTarget reports whether a retention limit was changed on the target to keep more than the source's.
func (r *reconciler) raisedOnTarget(s configPair) bool {
	if s.Source == nil || s.Target == nil {
		return false
	}
	return observe.KeepsLonger(s.Source.Name, s.Target.Value, s.Source.Value) && r.editedOnTarget(*s.Target)
}

// reconcileTopicConfigs finds the changes of the mirrors' configs, and appends them to r.Configs. When it is called,
// r.Configs must hold the changes of the topic defaults and nothing else.
func (r *reconciler) reconcileTopicConfigs(s observe.Settings) {
	changedDefaults := len(r.Configs)
	hasOwnRetention := slices.ContainsFunc(s.TopicDefaults.Value.Pairs, func(d configPair) bool {
		return !d.Equal && d.Target != nil && observe.IsRetention(d.Target.Name)
	})
	// A limit that keeps more records on the target than on the source counts as the operator's choice in two cases.
	// Either the mirror inherits the limit, and the target has retention defaults of its own. Or the mirror has a
	// topic-level config that no run has copied, or that was edited since.
	keepsLonger := func(c configPair) bool {
		if c.Target == nil { // the mirror uses the target's default
			return c.Source.TargetKeepsLonger && hasOwnRetention
		}
		return c.Target.TargetKeepsLonger && (!r.State.OwnedKeys[c.Target.Key()] || r.editedOnTarget(*c.Target))
	}
	r.reconcileConfigs(observe.TopicConfigKeyPrefix, s.TopicConfigs, keepsLonger)
	// Which topic-level configs a mirror needs depends on the target's defaults. So if those are about to change, drop
	// the mirrors' changes. The next call of Reconcile finds the right ones.
	if changedDefaults > 0 {
		r.Configs = r.Configs[:changedDefaults]
	}
	// The call above has listed the copied configs in State.OwnedKeys. Give each mirror that it covered the note that
	// says so.
	if s.TopicConfigs.Present() {
		for _, t := range s.Topics.Value.Pairs {
			if t.Source != nil && t.Source.ConfigsKnown {
				r.NoteEntries = append(r.NoteEntries, r.State.EntriesToSetNote(t.Source.Name, state.ConfigsOwnedNote, "yes")...)
			}
		}
	}
}

// ReconcileCommits returns the commits that a run has to delete from the target, because it has copied them and the
// source has deleted them since. There are none unless removes is true. It also returns the differences between the
// commits of both sides, except those that already show as a group's lag.
//
// removes is true if a replica does the copying: in the replica itself, and in a finish or status command that finds a
// replica's claim in the state. Package commits calls this function for the removals, and Assess for the differences.
func ReconcileCommits(s *observe.Snapshot, removes bool) (removals []commitPair, differences []Problem) {
	r := &reconciler{SettingRules: SettingRules{State: s.State}}
	removals = reconcileItems(r, itemRules[observe.Commit]{
		subject: GroupsSubject, waitsAfterLostTail: true,
		handledElsewhere: func(c commitPair) bool {
			if c.Source == nil {
				return !c.Target.CountsAsCopied && !removes // in a migration, groups switch one by one and then commit on the target
			}
			// The source has a commit, which package commits copies, so reconcileItems can ignore it. But if that would
			// move the group back after the source has lost a tail, it waits for the operator, and reconcileItems must
			// report that.
			rewinds := c.Target != nil && c.Target.CountsAsCopied && c.Source.Offset < c.Target.Offset
			return !rewinds || !s.State.HasLostTail()
		},
		// r.Gateway is nil here even in a replica, so anyRunRepairs alone decides. A commit that the source has gets
		// past handledElsewhere only after a lost tail. Every run then reports that it waits.
		anyRunRepairs:  func(c commitPair) bool { return removes || c.Source != nil },
		isUnlistedCopy: func(c observe.Commit) bool { return c.CountsAsCopied },
	}, s.CommitComparison.Presence, s.CommitComparison.Value)
	return removals, r.Differences
}
