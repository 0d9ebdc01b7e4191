package assess

import (
	"fmt"
	"slices"

	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file has what is special about users, topics, configs and commits, as kinds for follow.

type (
	topicSetting  = observe.Setting[observe.TopicShape]
	configSetting = observe.Setting[observe.Config]
	commitSetting = observe.Setting[observe.Commit]
)

func (r *reconciler) users(f observe.Fact[observe.UserComparison]) {
	c := f.Value
	if f.Reason != nil {
		r.differs(UserSubject, "they cannot be compared: %v", f.Reason)
	}
	if r.Replica != nil && c.Withheld != "" && slices.ContainsFunc(c.Settings, func(s observe.Setting[observe.User]) bool { return s.Equal && r.State.Owned[s.Item().Key()] }) {
		r.differs(UserSubject, "the passwords of copied users may be out of date, because the source does not reveal credentials: %s", c.Withheld)
	}
	r.Users = follow(r, kind[observe.User]{
		subject: UserSubject, keys: observe.UserKeys, access: true, adoption: "it is a local user, which follows the source once migrate adopt has adopted it",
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

// topics changes nothing: a run creates topics and partitions before it copies, and never deletes any.
func (r *reconciler) topics(f observe.Fact[observe.Comparison[observe.TopicShape]]) {
	follow(r, kind[observe.TopicShape]{
		subject: TopicsSubject,
		elsewhere: func(s topicSetting) bool { // the target of a migration may well have topics of its own
			return s.Source == nil && r.Replica == nil || s.Source != nil && s.Target.Partitions < s.Source.Partitions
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

// configs follows one kind of configs. longer, unless nil, replaces the test whether the target's value keeps more records.
func (r *reconciler) configs(keys string, f observe.Fact[observe.Comparison[observe.Config]], longer func(configSetting) bool) {
	if f.Reason != nil {
		r.differs(ConfigSubject, "some cannot be compared: %v", f.Reason)
	}
	if longer == nil {
		longer = func(s configSetting) bool {
			return s.Source != nil && s.Target != nil && observe.KeepsLonger(s.Source.Name, s.Target.Value, s.Source.Value) && r.changed(*s.Target)
		}
	}
	k := kind[observe.Config]{subject: ConfigSubject, keys: keys, hold: func(s configSetting) string {
		if err := r.Refused[s.Item()]; err != nil && s.Source != nil {
			return "it is refused: " + err.Error()
		} else if longer(s) {
			return "the target keeps records for longer, so it stays until you change it there"
		}
		return ""
	}}
	if keys == observe.ConfigKeys {
		k.anyRun = func(configSetting) bool { return true }
		// A mirror is created with copies, and release 0.6.0 has left it no other configs.
		k.copied = func(c observe.Config) bool { return r.State.Topics[c.Topic].Notes[state.ConfigsOwned] == "" }
	}
	r.Configs = append(r.Configs, follow(r, k, f.Presence, f.Value)...)
}

// topicConfigs must follow the topic defaults, on which the overrides that a mirror needs depend.
func (r *reconciler) topicConfigs(s observe.Settings) {
	defaults := len(r.Configs)
	ownDefault := slices.ContainsFunc(s.Defaults.Value.Settings, func(d configSetting) bool { return !d.Equal && d.Target != nil && observe.IsRetention(d.Target.Name) })
	r.configs(observe.ConfigKeys, s.TopicConfigs, func(c configSetting) bool {
		if c.Target == nil {
			return c.Source.Longer && ownDefault
		}
		return c.Target.Longer && (!r.State.Owned[c.Target.Key()] || r.changed(*c.Target))
	})
	if defaults > 0 {
		r.Configs = r.Configs[:defaults]
	}
	if s.TopicConfigs.Present() {
		for _, t := range s.Topics.Value.Settings {
			if t.Source != nil && t.Source.Configured {
				r.Notes = append(r.Notes, r.State.Renote(t.Source.Name, state.ConfigsOwned, "yes")...)
			}
		}
	}
}

// ReconcileCommits returns the copied commits that the source has deleted, if the run removes them now, and reports
// the differences that the lag does not show.
func ReconcileCommits(s *observe.Snapshot, removes bool) (removals []commitSetting, differences []Problem) {
	r := &reconciler{SettingRules: SettingRules{State: s.State}}
	removals = follow(r, kind[observe.Commit]{
		subject: GroupsSubject, access: true,
		elsewhere: func(c commitSetting) bool {
			waitingRewind := c.Source != nil && c.Target != nil && c.Target.Copy && c.Source.At < c.Target.At && s.State.Notes[state.LostTail] != ""
			return c.Source != nil && !waitingRewind || c.Source == nil && !c.Target.Copy && !removes // groups switch one by one in a migration
		},
		anyRun: func(c commitSetting) bool { return removes || c.Source != nil },
		copied: func(c observe.Commit) bool { return c.Copy },
	}, s.Commits.Presence, s.Commits.Value)
	return removals, r.Differences
}
