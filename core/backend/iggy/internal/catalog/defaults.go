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

// loadDefaults applies the topic defaults that the journal has; admin is held. If they have changed, it marks all
// topics as altered, so that their configs are resolved again. Every refresh calls it first, which also covers the
// start, and a change of the defaults whose outcome was unknown.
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
// New defaults can change the retention of the managed topics. That is updated in Iggy first, and the defaults are
// stored afterwards. If the outcome is unknown, some topics may show their new retention as an override, and repeating
// the request completes the change.
//
// A topic that is not managed keeps the retention that it has in Iggy, which then shows as an override.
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
