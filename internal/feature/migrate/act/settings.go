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

// settingsSync compares the ACLs, quotas, users and configs of a following run's sides. Inside the
// target, it also makes the changes that assess.Reconcile decides on, and expires deleted topics.
type settingsSync struct {
	preparer *preparer
	refused  map[observe.Config]error
	// absent says since when neither side has had the items that the replica still owns.
	absent map[string]time.Time
	// differences and failures are those of the last sync.
	differences []assess.Problem
	failures    []assess.Finding
}

// sync returns the settings as it has left them.
func (y *settingsSync) sync(ctx context.Context, s *observe.Snapshot) (settings observe.Settings, err error) {
	p := y.preparer.pair
	for pass, progress := 0, true; progress && err == nil; pass++ {
		if settings, err = y.preparer.observer.Settings(ctx, s.Scope, true); err != nil {
			return settings, err
		}
		// This finds adopted users. It also fails if the listings may be newer than a promotion.
		if err = p.Log.Refresh(ctx); err != nil {
			return settings, err
		}
		c := assess.Reconcile(settings, assess.SettingRules{Replica: p.Options.Replica, Owned: p.State().Owned, Refused: y.refused})
		var failures assess.Findings
		assess.ReportUnreadable(settings.ACLs, settings.Quotas, &failures)
		if progress = pass < assess.MaxPasses; progress {
			progress, err = y.apply(ctx, c, &failures)
		}
		y.differences, y.failures = c.Differences, failures.Sorted()
	}
	if err != nil || p.Options.Replica == nil {
		return settings, err
	}
	failures, err := expireDeleted(ctx, p, s)
	y.failures = append(y.failures, failures...)
	return settings, err
}

func (y *settingsSync) apply(ctx context.Context, c assess.Changes, failures *assess.Findings) (progress bool, err error) {
	p := y.preparer
	if err := p.pair.Log.Append(ctx, slices.Concat(state.Own(c.Own, true), state.Own(y.longGone(c.Disown), false))...); err != nil {
		return false, err
	}
	progress, err = p.target.Apply(ctx, c, y.refused, failures)
	if err == nil && slices.ContainsFunc(c.Configs, func(s observe.Setting[observe.Config]) bool { return s.Item().Group == "" }) {
		clear(p.configured) // a topic's overrides depend on the target's defaults
		err = p.profile.ReadDefaults(ctx)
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
