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

// settingsSync compares the topics, configs, ACLs, quotas and users of both sides, and makes the
// changes that assess.Reconcile decides on. Inside the target, it also expires deleted topics.
type settingsSync struct {
	*setup
	guard   *tailguard.Guard
	refused map[observe.Config]error
	// absent says since when neither side has had the items that the replica still owns.
	absent map[string]time.Time
	// differences and failures are those of the last sync.
	differences []assess.Problem
	failures    []assess.Finding
	// configured has the topics whose configs the last sync has compared.
	configured map[string]bool
	// usersKnown says that it has compared the users.
	usersKnown bool
}

// sync returns the settings as it has left them.
func (y *settingsSync) sync(ctx context.Context, s *observe.Snapshot) (settings observe.Settings, err error) {
	independent := y.targetIsIndependent(s)
	all := y.replicates() && !independent
	for pass, progress := 0, true; progress; pass++ {
		settings, err = y.read(ctx, s, all)
		if err != nil {
			return settings, err
		}
		progress, err = y.reconcile(ctx, s, settings, all, pass)
		if err != nil {
			return settings, err
		}
	}
	y.configured = map[string]bool{}
	for _, t := range settings.Topics.Value.Settings {
		y.configured[t.Item().Name] = t.Source != nil && t.Source.Configured
	}
	if y.pair.Options.Replica == nil {
		return settings, nil
	}
	failures, err := expireDeleted(ctx, y.pair, s)
	y.failures = append(y.failures, failures...)
	if independent && err == nil {
		y.failures = append(y.failures, assess.Finding{Severity: assess.Error, Subject: assess.TopicsSubject,
			Message: "no live mirror is left beside the promoted topics, so ACLs, quotas and users are not copied; run migrate promote, or create a topic on the source"})
	}
	return settings, err
}

func (y *settingsSync) read(ctx context.Context, s *observe.Snapshot, all bool) (observe.Settings, error) {
	settings, err := y.observer.Settings(ctx, s.Scope, all)
	if err != nil {
		return settings, err
	}
	if err := y.observer.CompareTopics(ctx, s, &settings); err != nil {
		return settings, err
	}
	if all {
		settings.Brokers, err = y.observer.Brokers(ctx, s.Source, s.Target, assess.BrokerConfigNames())
		if err != nil {
			return settings, err
		}
	}
	// This finds what an operator has adopted or accepted, and fails if the listings may be newer than a promotion.
	return settings, y.pair.Log.Refresh(ctx)
}

// reconcile makes the changes of one pass. Unless all is set, it covers only the topics and their configs.
func (y *settingsSync) reconcile(ctx context.Context, s *observe.Snapshot, settings observe.Settings, all bool, pass int) (progress bool, err error) {
	var failures assess.Findings
	compared := observe.Settings{Topics: settings.Topics, TopicConfigs: settings.TopicConfigs}
	if all {
		compared = settings
		assess.ReportUnreadable(settings.ACLs, settings.Quotas, &failures)
	}
	c, err := y.changes(ctx, s, compared)
	if err != nil {
		return false, err
	}
	if pass < assess.MaxPasses {
		progress, err = y.apply(ctx, c, &failures)
	}
	y.differences, y.failures = c.Differences, failures.Sorted()
	y.usersKnown = settings.Users.Known()
	return progress, err
}

// missed reports whether the last sync says nothing of a mirror that can be compared now, because it is new or was unknown.
func (y *settingsSync) missed(s *observe.Snapshot) bool {
	return slices.ContainsFunc(s.Topics, func(t *observe.Topic) bool {
		if !t.Mirrored() || !t.Configs.Known() {
			return false
		}
		return !y.configured[t.Name] || t.State.Notes[state.ConfigsOwned] == ""
	})
}

// changes leaves out those of access if the guard objects.
func (y *settingsSync) changes(ctx context.Context, s *observe.Snapshot, settings observe.Settings) (assess.Changes, error) {
	rules := assess.SettingRules{Replica: y.pair.Options.Replica, State: s.State, Refused: y.refused}
	c := assess.Reconcile(settings, rules)
	if len(c.ACLs)+len(c.Quotas)+len(c.Users) == 0 {
		return c, nil
	}
	allowed, err := y.guard.Allows(ctx, s)
	if !allowed {
		c = assess.Reconcile(settings, rules)
		c.ACLs, c.Quotas, c.Users = nil, nil, nil
	}
	return c, err
}

func (y *settingsSync) apply(ctx context.Context, c assess.Changes, failures *assess.Findings) (progress bool, err error) {
	gone := y.longGone(c.Disown)
	entries := slices.Concat(state.Own(c.Own, true), c.Notes, state.Own(gone, false))
	for _, key := range gone {
		entries = append(entries, y.pair.State().Renote("", state.CopyKey(key), "")...)
	}
	if err := y.pair.Log.Append(ctx, entries...); err != nil {
		return false, err
	}
	progress, err = y.target.Apply(ctx, c, y.refused, failures)
	if err == nil && slices.ContainsFunc(c.Configs, func(s observe.Setting[observe.Config]) bool { return s.Item().Group+s.Item().Topic == "" }) {
		err = y.profile.ReadDefaults(ctx) // a new topic's overrides depend on them
	}
	return progress, err
}

// writeBack is well above the time that an operating system takes to store a change that was not synced.
const writeBack = 5 * time.Minute

// longGone returns the keys of the absent items that a power failure can no longer bring back. The state
// is synced, and they may not be. A user is given up at once, because a new one of its name must never change.
func (y *settingsSync) longGone(keys []string) (gone []string) {
	absent := make(map[string]time.Time, len(keys))
	for _, key := range keys {
		absent[key] = cmp.Or(y.absent[key], time.Now())
		if time.Since(absent[key]) >= writeBack || strings.HasPrefix(key, observe.UserKeys) {
			gone = append(gone, key)
		}
	}
	y.absent = absent
	return gone
}
