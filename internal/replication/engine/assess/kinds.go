package assess

import (
	"fmt"
	"slices"

	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// The function follow (settings.go) takes the comparison of one kind of item, reports the differences, and returns
// the changes that make the target like the source. This file calls it for users, topics, configs and commits, each
// with its own rules. The type kind explains those rules: elsewhere, anyRun, copied and hold.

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

// holdUser returns why a replica must not change a user, or "".
func (r *reconciler) holdUser(s userSetting, c observe.UserComparison) string {
	principal := security.User(s.Item().Name).String()
	switch {
	case s.Target != nil && s.Target.InFile():
		return "it is in the target's sasl.users_file, so change it there"
	case s.Source != nil && c.Withheld != "":
		return fmt.Sprint("set its password on the target, because the source does not reveal credentials: ", c.Withheld)
	case slices.Contains(r.Replica.SuperUsers, principal) && !slices.Contains(c.SuperUsers, principal):
		// Whoever may alter the source's users would gain or take away all permissions on the target.
		return "it is a super user only on the target, so it is never changed"
	}
	return ""
}

// topics only reports differences. A run creates topics and partitions before it copies, and never deletes any.
func (r *reconciler) topics(f observe.Fact[observe.Comparison[observe.TopicShape]]) {
	follow(r, kind[observe.TopicShape]{
		subject: TopicsSubject,
		elsewhere: func(s topicSetting) bool {
			if s.Source == nil {
				return r.Replica == nil // the target of a migration may well have topics of its own
			}
			return s.Target.Partitions < s.Source.Partitions // the run adds them
		},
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

// configs finds the changes of topic defaults, group configs or mirrors' configs, as the prefix keys says.
// keepsLonger reports whether an operator has made the target keep records for longer than the source does.
// A run leaves such a config alone, because its change would delete records.
func (r *reconciler) configs(keys string, f observe.Fact[observe.Comparison[observe.Config]], keepsLonger func(configSetting) bool) {
	if f.Reason != nil {
		r.differs(ConfigSubject, "some cannot be compared: %v", f.Reason)
	}
	k := kind[observe.Config]{subject: ConfigSubject, keys: keys}
	k.hold = func(s configSetting) string {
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
		// Until the note ConfigsOwned is stored, the state does not list which of a mirror's configs are copies. They
		// all are, because a run has just created the mirror, or a run of release 0.6.0 has removed all others.
		k.copied = func(c observe.Config) bool { return r.State.Topics[c.Topic].Notes[state.ConfigsOwned] == "" }
	}
	r.Configs = append(r.Configs, follow(r, k, f.Presence, f.Value)...)
}

// raisedOnTarget reports whether a retention limit was changed on the target to keep more than the source's.
func (r *reconciler) raisedOnTarget(s configSetting) bool {
	if s.Source == nil || s.Target == nil {
		return false
	}
	return observe.KeepsLonger(s.Source.Name, s.Target.Value, s.Source.Value) && r.changed(*s.Target)
}

// topicConfigs finds the changes of mirrors' configs. r.Configs must so far have only the changes of the topic defaults.
func (r *reconciler) topicConfigs(s observe.Settings) {
	changedDefaults := len(r.Configs)
	hasOwnRetention := slices.ContainsFunc(s.Defaults.Value.Settings, func(d configSetting) bool {
		return !d.Equal && d.Target != nil && observe.IsRetention(d.Target.Name)
	})
	keepsLonger := func(c configSetting) bool {
		if c.Target == nil { // the mirror uses the target's default
			return c.Source.Longer && hasOwnRetention
		}
		return c.Target.Longer && (!r.State.Owned[c.Target.Key()] || r.changed(*c.Target))
	}
	r.configs(observe.ConfigKeys, s.TopicConfigs, keepsLonger)
	// The overrides that a mirror needs depend on the defaults. While those change, the mirrors wait for the next pass.
	if changedDefaults > 0 {
		r.Configs = r.Configs[:changedDefaults]
	}
	if s.TopicConfigs.Present() { // from now on, the state lists the copied configs of these mirrors
		for _, t := range s.Topics.Value.Settings {
			if t.Source != nil && t.Source.Configured {
				r.Notes = append(r.Notes, r.State.Renote(t.Source.Name, state.ConfigsOwned, "yes")...)
			}
		}
	}
}

// ReconcileCommits returns the copied commits to remove, because the source has deleted them. There are none unless
// removes is true. It also returns the differences between commits, except those that already show as a group's lag.
func ReconcileCommits(s *observe.Snapshot, removes bool) (removals []commitSetting, differences []Problem) {
	r := &reconciler{SettingRules: SettingRules{State: s.State}}
	removals = follow(r, kind[observe.Commit]{
		subject: GroupsSubject, access: true,
		elsewhere: func(c commitSetting) bool {
			if c.Source == nil {
				return !c.Target.Copy && !removes // in a migration, groups switch one by one and then commit on the target
			}
			// A run copies this commit, unless it would move the group back after the source has lost a tail.
			rewinds := c.Target != nil && c.Target.Copy && c.Source.At < c.Target.At
			return !rewinds || s.State.Notes[state.LostTail] == ""
		},
		anyRun: func(c commitSetting) bool { return removes || c.Source != nil },
		copied: func(c observe.Commit) bool { return c.Copy },
	}, s.Commits.Presence, s.Commits.Value)
	return removals, r.Differences
}
