package assess

import (
	"fmt"
	"slices"

	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file has the rules by which a run makes users, topics, configs and commits on the target like the source's. The
// rules for one sort of item are a struct of the generic type kind. The function follow (settings.go) applies them: it
// reports the differences and returns the changes. For an item that differs, it takes these steps in order, and stops
// at the first that applies. The callbacks elsewhere, anyRun, hold and copied are optional.
//
//  1. If elsewhere returns true, another part of the run handles the difference, and follow ignores it.
//  2. If the run is not a replica, and anyRun does not return true, follow only reports the difference.
//  3. If hold returns a reason why the item must stay as it is, follow reports the difference with that reason.
//  4. If the target has the item, and it is not owned, follow only reports the difference. The item is owned if the
//     state lists it, or if copied returns true.
//  5. Otherwise follow reports the difference and returns the change. It withholds the change if that would remove an
//     item that was edited on the target, or if it must wait after a lost tail.
//
// If the source cannot list a sort of item at all, follow changes none of them, and reports only the owned ones.
//
// These fields are plain values:
//
//	keys       the prefix of the items' keys in State.Owned, the set of what the replica owns
//	access     true if the changes wait for the operator after a lost tail
//	adoption   if set, the replica owns an existing item only once an operator hands it over; the text says how
//
// In a setting s, Source or Target is nil if that side lacks the item, and s.Item() is one that exists. The receiver r
// collects the changes and differences of one call of Reconcile. r.Replica is nil unless the run is a replica.

type (
	topicSetting  = observe.Setting[observe.TopicShape]
	configSetting = observe.Setting[observe.Config]
	commitSetting = observe.Setting[observe.Commit]
)

// users finds the changes and differences of the SCRAM users.
func (r *reconciler) users(f observe.Fact[observe.UserComparison]) {
	c := f.Value
	if f.Reason != nil {
		r.differs(UserSubject, "they cannot be compared: %v", f.Reason)
	}
	isCopy := func(s userSetting) bool { return s.Equal && r.State.Owned[s.Item().Key()] }
	// Withheld is why the source does not reveal credentials, or "". Without them, a user that both sides have counts
	// as equal, although the passwords may differ. So warn if the replica has copied such a user.
	if r.Replica != nil && c.Withheld != "" && slices.ContainsFunc(c.Settings, isCopy) {
		r.differs(UserSubject, "the passwords of copied users may be out of date, because the source does not reveal credentials: %s", c.Withheld)
	}
	k := kind[observe.User]{
		subject:  UserSubject,
		keys:     observe.UserKeys,
		access:   true,
		adoption: "it is a local user, which follows the source once migrate adopt has adopted it",
		hold:     func(s userSetting) string { return r.holdUser(s, c) },
	}
	r.Users = follow(r, k, f.Presence, c.Comparison)
}

// holdUser returns why a replica must not change a user, or "". r.Replica.SuperUsers are the target's super users, and
// c.SuperUsers the source's.
func (r *reconciler) holdUser(s userSetting, c observe.UserComparison) string {
	principal := security.User(s.Item().Name).String()
	switch {
	case s.Target != nil && s.Target.InFile():
		return "it is in the target's sasl.users_file, so change it there"
	case s.Source != nil && c.Withheld != "":
		return fmt.Sprint("set its password on the target, because the source does not reveal credentials: ", c.Withheld)
	case slices.Contains(r.Replica.SuperUsers, principal) && !slices.Contains(c.SuperUsers, principal):
		// A copy would let anyone who may alter the source's users take over, or lock out, a super user of the target.
		return "it is a super user only on the target, so it is never changed"
	}
	return ""
}

// topics reports the topics that only the target has, or that have more partitions there. It changes nothing: a run
// creates topics and partitions before it copies, and never deletes any.
func (r *reconciler) topics(f observe.Fact[observe.Comparison[observe.TopicShape]]) {
	follow(r, kind[observe.TopicShape]{
		subject: TopicsSubject,
		elsewhere: func(s topicSetting) bool {
			if s.Source == nil {
				return r.Replica == nil // the target of a migration may well have topics of its own
			}
			return s.Target.Partitions < s.Source.Partitions // the run adds them
		},
		// This lets every run get past step 2 above, so that hold can explain the difference. A topic that only the
		// target has is never owned, and so stops at step 4.
		anyRun: func(topicSetting) bool { return true },
		hold: func(s topicSetting) string {
			if s.Source == nil {
				return ""
			}
			return fmt.Sprintf("it has %d partitions there, not %d, so producers would map keys to others; add those on the source; if the source has lost them, %s",
				s.Target.Partitions, s.Source.Partitions, observe.SaveAndStartOver)
		},
	}, f.Presence, f.Value)
}

// configs finds the changes of one sort of configs. keys says which: it is observe.DefaultKeys for the topic defaults,
// observe.GroupKeys for those of groups, or observe.ConfigKeys for those of mirrors.
//
// keepsLonger reports whether an operator has made the target keep records for longer than the source does. A run
// leaves such a config alone, because changing it would delete records.
func (r *reconciler) configs(keys string, f observe.Fact[observe.Comparison[observe.Config]], keepsLonger func(configSetting) bool) {
	if f.Reason != nil {
		r.differs(ConfigSubject, "some cannot be compared: %v", f.Reason)
	}
	k := kind[observe.Config]{subject: ConfigSubject, keys: keys}
	k.hold = func(s configSetting) string {
		// r.Refused has the target's error for each config that it does not accept.
		if err := r.Refused[s.Item()]; err != nil && s.Source != nil {
			return "it is refused: " + err.Error()
		}
		if keepsLonger(s) {
			return "the target keeps records for longer, so it stays until you change it there"
		}
		return ""
	}
	if keys == observe.ConfigKeys { // those of mirrors
		k.anyRun = func(configSetting) bool { return true }
		// The note ConfigsOwned says that State.Owned lists the copied configs of a mirror. Without that note, all its
		// configs count as copied. That is right in both cases in which it is missing: a run has just created the
		// mirror, or the mirror comes from release 0.6.0, which removed every config that the source lacks.
		k.copied = func(c observe.Config) bool { return r.State.Topics[c.Topic].Notes[state.ConfigsOwned] == "" }
	}
	r.Configs = append(r.Configs, follow(r, k, f.Presence, f.Value)...)
}

// raisedOnTarget reports whether a retention limit was changed on the target to keep more than the source's.
func (r *reconciler) raisedOnTarget(s configSetting) bool {
	if s.Source == nil || s.Target == nil {
		return false
	}
	// r.changed reports whether the target's value is no longer the one that was copied.
	return observe.KeepsLonger(s.Source.Name, s.Target.Value, s.Source.Value) && r.changed(*s.Target)
}

// topicConfigs finds the changes of the mirrors' configs, and appends them to r.Configs. When it is called, r.Configs
// must hold the changes of the topic defaults and nothing else.
func (r *reconciler) topicConfigs(s observe.Settings) {
	changedDefaults := len(r.Configs)
	hasOwnRetention := slices.ContainsFunc(s.Defaults.Value.Settings, func(d configSetting) bool {
		return !d.Equal && d.Target != nil && observe.IsRetention(d.Target.Name)
	})
	// Longer, on the item of either side, says that the target's limit keeps more records than the source's. That
	// counts as the operator's choice in two cases. Either the mirror inherits the limit, and the target has retention
	// defaults of its own. Or the mirror has a topic-level config that no run has copied, or that was edited since.
	keepsLonger := func(c configSetting) bool {
		if c.Target == nil { // the mirror uses the target's default
			return c.Source.Longer && hasOwnRetention
		}
		return c.Target.Longer && (!r.State.Owned[c.Target.Key()] || r.changed(*c.Target))
	}
	r.configs(observe.ConfigKeys, s.TopicConfigs, keepsLonger)
	// Which topic-level configs a mirror needs depends on the target's defaults. So if those are about to change, drop
	// the mirrors' changes. The next call of Reconcile finds the right ones.
	if changedDefaults > 0 {
		r.Configs = r.Configs[:changedDefaults]
	}
	// The call above has listed the copied configs in State.Owned. Give each mirror that it covered the note that says
	// so.
	if s.TopicConfigs.Present() {
		for _, t := range s.Topics.Value.Settings {
			if t.Source != nil && t.Source.Configured { // its configs were compared
				// Renote returns the entry that stores the note, or none if it has that value already.
				r.Notes = append(r.Notes, r.State.Renote(t.Source.Name, state.ConfigsOwned, "yes")...)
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
func ReconcileCommits(s *observe.Snapshot, removes bool) (removals []commitSetting, differences []Problem) {
	r := &reconciler{SettingRules: SettingRules{State: s.State}}
	removals = follow(r, kind[observe.Commit]{
		subject: GroupsSubject, access: true,
		elsewhere: func(c commitSetting) bool {
			// Target.Copy is true if the group is not in use on the target, so that its offset there comes from a run.
			// At is the committed offset.
			if c.Source == nil {
				return !c.Target.Copy && !removes // in a migration, groups switch one by one and then commit on the target
			}
			// The source has a commit, which package commits copies, so follow can ignore it. But if that would move
			// the group back after the source has lost a tail, it waits for the operator, and follow must report that.
			rewinds := c.Target != nil && c.Target.Copy && c.Source.At < c.Target.At
			return !rewinds || s.State.Notes[state.LostTail] == ""
		},
		// r.Replica is nil here even in a replica, so anyRun alone decides. A commit that the source has gets past
		// elsewhere only after a lost tail. Because access is set, every run then reports that it waits.
		anyRun: func(c commitSetting) bool { return removes || c.Source != nil },
		copied: func(c observe.Commit) bool { return c.Copy },
	}, s.Commits.Presence, s.Commits.Value)
	return removals, r.Differences
}
