package act

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/iggykafka/gateway/internal/feature/migrate/assess"
	"github.com/iggykafka/gateway/internal/feature/migrate/observe"
	"github.com/iggykafka/gateway/internal/feature/migrate/state"
)

// settingsSync compares the topics, configs, ACLs, quotas and users of both sides, and makes the
// changes that assess.Reconcile decides on. Inside the target, it also expires deleted topics.
type settingsSync struct {
	preparer *preparer
	guard    *tailGuard
	refused  map[observe.Config]error
	// absent says since when neither side has had the items that the replica still owns.
	absent map[string]time.Time
	// differences and failures are those of the last sync.
	differences []assess.Problem
	failures    []assess.Finding
	// configured has the topics whose configs the last sync has compared.
	configured map[string]bool
	// known says that it has compared the users.
	known bool
}

// sync returns the settings as it has left them. Unless all is set, it reconciles only the topics and their configs.
func (y *settingsSync) sync(ctx context.Context, s *observe.Snapshot, all bool) (settings observe.Settings, err error) {
	p := y.preparer.pair
	for pass, progress := 0, true; progress && err == nil; pass++ {
		if settings, err = y.preparer.observer.Settings(ctx, s.Scope, all); err == nil {
			err = y.preparer.observer.CompareTopics(ctx, s, &settings)
		}
		if err == nil { // this finds what an operator has adopted or accepted, and fails if the listings may be newer than a promotion
			err = p.Log.Refresh(ctx)
		}
		if err != nil {
			return settings, err
		}
		var failures assess.Findings
		compared := observe.Settings{Topics: settings.Topics, TopicConfigs: settings.TopicConfigs}
		if all {
			compared = settings
			assess.ReportUnreadable(settings.ACLs, settings.Quotas, &failures)
		}
		var c assess.Changes
		if c, err = y.changes(ctx, s, compared); err != nil {
			return settings, err
		}
		if progress = pass < assess.MaxPasses; progress {
			progress, err = y.apply(ctx, c, &failures)
		}
		y.differences, y.failures, y.known = c.Differences, failures.Sorted(), settings.Users.Known()
	}
	y.configured = map[string]bool{}
	for _, t := range settings.Topics.Value.Settings {
		y.configured[t.Item().Name] = t.Source != nil && t.Source.Configured
	}
	if err != nil || p.Options.Replica == nil {
		return settings, err
	}
	failures, err := expireDeleted(ctx, p, s)
	y.failures = append(y.failures, failures...)
	return settings, err
}

// missed reports whether the last sync says nothing of a mirror that can be compared now, because it is new or was unknown.
func (y *settingsSync) missed(s *observe.Snapshot) bool {
	return slices.ContainsFunc(s.Topics, func(t *observe.Topic) bool {
		return t.Mirrored() && t.Configs.Known() && (!y.configured[t.Name] || t.State.Notes[state.ConfigsOwned] == "")
	})
}

// changes leaves out those of access if the guard objects.
func (y *settingsSync) changes(ctx context.Context, s *observe.Snapshot, settings observe.Settings) (assess.Changes, error) {
	rules := assess.SettingRules{Replica: y.preparer.pair.Options.Replica, State: s.State, Refused: y.refused}
	c := assess.Reconcile(settings, rules)
	if len(c.ACLs)+len(c.Quotas)+len(c.Users) == 0 {
		return c, nil
	}
	allowed, err := y.guard.allows(ctx, s)
	if !allowed {
		c = assess.Reconcile(settings, rules)
		c.ACLs, c.Quotas, c.Users = nil, nil, nil
	}
	return c, err
}

func (y *settingsSync) apply(ctx context.Context, c assess.Changes, failures *assess.Findings) (progress bool, err error) {
	p, gone := y.preparer, y.longGone(c.Disown)
	entries := slices.Concat(state.Own(c.Own, true), c.Notes, state.Own(gone, false))
	for _, key := range gone {
		entries = append(entries, p.pair.State().Renote("", state.CopyKey(key), "")...)
	}
	if err := p.pair.Log.Append(ctx, entries...); err != nil {
		return false, err
	}
	progress, err = p.target.Apply(ctx, c, y.refused, failures)
	if err == nil && slices.ContainsFunc(c.Configs, func(s observe.Setting[observe.Config]) bool { return s.Item().Group+s.Item().Topic == "" }) {
		err = p.profile.ReadDefaults(ctx) // a new topic's overrides depend on them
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
