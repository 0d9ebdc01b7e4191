package catalog

import (
	"context"
	"errors"
	"fmt"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/internal/topicdefaults"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// loadDefaults applies the topic defaults in the journal; admin is held. Every refresh begins
// with it, which covers the start and a change whose outcome was unknown.
func (c *Catalog) loadDefaults() error {
	value, _ := c.deps.Meta.Entry(topicdefaults.Kind, topicdefaults.Name)
	changed, err := topicdefaults.Load(c.deps.Configs, value)
	if changed {
		for slot := range c.entries {
			c.changeEntry(slot, func(e *entry) { e.altered = true })
		}
	}
	return err
}

// AlterTopicDefaults implements backend.TopicDefaults.
//
// A topic that is not managed keeps the retention that it has in Iggy, which then shows as an
// override. The others are changed in Iggy first. If the outcome is unknown, some may show
// their new retention as an override, and repeating the request completes the change.
func (c *Catalog) AlterTopicDefaults(ctx context.Context, change func(topicconfig.Defaults) (topicconfig.Defaults, error)) (err error) {
	end, err := c.beginChange(ctx, permitsFor(c.caps))
	if err != nil {
		return err
	}
	defer end()
	next, value, err := topicdefaults.Prepare(c.deps.Configs, change)
	if err != nil {
		return err
	}
	retention := c.changeRetention()
	defer func() { err = retention.end(ctx, err) }()
	for _, t := range c.cache.all() {
		wanted := retentionOf(next.Resolve(t.Info.Overrides), t.Info.Partitions)
		if !t.Managed || sameRetention(wanted, retentionOf(t.Info.Config, t.Info.Partitions)) {
			continue
		}
		if t.Retention.MaxSize == 0 {
			wanted.MaxSize = driver.Unlimited // Iggy's "server default" shows as retention.bytes=0, which would keep nothing
		}
		if err := retention.set(ctx, t, t.clamp(wanted)); err != nil && !errors.Is(err, backend.ErrUnknownTopic) {
			return err
		}
	}
	if err := retention.confirm(ctx); err != nil {
		return err
	}
	if err := c.deps.Meta.ChangeEntries(ctx, topicdefaults.Kind, map[string][]byte{topicdefaults.Name: value}); err != nil {
		return err
	}
	if err := c.refreshLocked(ctx); err != nil {
		return fmt.Errorf("%w: %w", backend.ErrOutcomeUnknown, err)
	}
	return nil
}
