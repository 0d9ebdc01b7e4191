package catalog

import (
	"context"
	"errors"
	"fmt"
	"maps"

	ierror "github.com/apache/iggy/foreign/go/errors"
	"github.com/google/uuid"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/diskguard"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// This file changes topics on behalf of Kafka clients: it creates, deletes, grows and reconfigures them. Each change
// touches both Iggy and the journal, which cannot be changed atomically together. So each method says which of them it
// changes first, and why.

// createLocked creates a topic. Its caller has taken the locks with beginCreation.
//
// It first stores the overrides in the journal as pending, so that the topic gets them even if the gateway crashes. It
// then creates the topic in Iggy. The refresh that follows finds the topic, and gives it its ID and the pending
// overrides; see adoptPending.
func (c *Catalog) createLocked(ctx context.Context, n backend.NewTopic) (backend.Topic, error) {
	none := backend.Topic{}
	at := c.deps.Names.Locate(n.Name)
	if err := c.checkNew(n, at.Stream); err != nil {
		return none, err
	}
	format, err := c.NewTopicFormat(n.Overrides)
	if err != nil {
		return none, err
	}
	declared := declaredIn(n.Overrides)
	n.Overrides = topicconfig.WithFormat(n.Overrides, format)
	if n.Partitions <= maxRewrittenPartitions {
		n.Overrides = c.withDefaultRewrite(n.Overrides)
	}
	pending := metastore.SetPending(at, n.Overrides)
	announcement := append(c.deps.Meta.RaiseVersion(n.Overrides), pending)
	if c.deps.NewEpoch != nil {
		epoch, err := c.deps.NewEpoch(ctx)
		if err != nil {
			return none, err
		}
		announcement = append(announcement, metastore.SetNumber(metastore.KeyCreation, int64(epoch)))
	}
	if err := c.deps.Meta.Commit(ctx, announcement); err != nil {
		return none, err
	}
	settings := c.settingsOf(n)
	settings.Replicas = backend.RequestedReplicationFactor(ctx)
	err = c.prepare(n.Name, nil, func() error { return c.create(ctx, at, settings) })
	if err != nil {
		if !errors.Is(err, backend.ErrOutcomeUnknown) {
			_ = c.deps.Meta.Set(ctx, pending.Key, nil) // if this fails, the next start removes the key
		}
		return none, c.changeError(n.Name, err)
	}
	if err := c.refreshAfter(ctx, &creation{at: at, declared: declared}); err != nil {
		return none, fmt.Errorf("%w: topic %s was created, but: %w", backend.ErrOutcomeUnknown, n.Name, err)
	}
	t := c.cache.byName(n.Name)
	if t == nil {
		return none, fmt.Errorf("%w: topic %s was created and has disappeared", backend.ErrOutcomeUnknown, n.Name)
	}
	return t.Info, nil
}

// checkNew returns why a topic cannot be created in a stream.
func (c *Catalog) checkNew(n backend.NewTopic, stream string) error {
	if c.cache.byName(n.Name) != nil {
		return backend.ErrTopicExists
	}
	if n.RefuseCollision && c.cache.hasKey(n.Name) {
		return backend.ErrTopicCollides
	}
	if err := c.deps.Names.CheckNew(n.Name); err != nil {
		return &backend.ConfigError{Name: "iggy.topic_map", Reason: "leaves no place for this topic: " + err.Error()}
	}
	if reason := c.hidden[c.deps.Names.Locate(n.Name)]; reason != nil {
		return fmt.Errorf("%w in Iggy, but %w", backend.ErrTopicExists, reason)
	}
	if err := checkRewritePartitions(n.Overrides, n.Partitions); err != nil {
		return err
	}
	if c.deps.Guard.Failed() { // a further change could leave a partial entry in the server's state log, which keeps it from starting
		return diskguard.ErrUnsaved
	}
	if count, limit := c.cache.count(stream), c.caps.MaxTopics; limit > 0 && count >= limit {
		return fmt.Errorf("%w: stream %s has %d topics, and Iggy mixes up the data of more than %d; delete some, or map this topic to another stream with iggy.topic_map",
			backend.ErrTooManyTopics, stream, count, limit)
	}
	return nil
}

// settingsOf returns the Iggy settings of a new topic.
func (c *Catalog) settingsOf(n backend.NewTopic) driver.TopicSettings {
	config := c.deps.Configs.Resolve(n.Overrides)
	settings := driver.TopicSettings{Partitions: uint32(n.Partitions), Retention: retentionOf(config, n.Partitions), Durability: c.deps.Durability}
	// Any topic may later need a pin, the consumer offset that limits deletions of segments. It must survive a power
	// failure.
	settings.SyncOffsets = true
	if config.Flushes() {
		settings.Durability = driver.DurabilitySynced
	}
	ownSegmentBytes := config.SegmentBytes != c.deps.Configs.Resolve(nil).SegmentBytes
	compactedOrMirror := config.Compact || config.MirrorSource != ""
	switch {
	case config.Rewrite:
		settings.SegmentSize = uint64(min(config.SegmentBytes, rewrittenSegmentSize))
	case ownSegmentBytes:
		settings.SegmentSize = uint64(config.SegmentBytes)
	case compactedOrMirror && settings.MaxSize == driver.Unlimited:
		settings.SegmentSize = uint64(min(config.SegmentBytes, compactedSegmentSize))
	default:
		// The default segment.bytes is only an upper limit, because a small retention.bytes needs smaller segments.
		settings.MaxSegmentSize = uint64(config.SegmentBytes)
	}
	return settings
}

// create creates the topic in Iggy. If the request gets no response, create waits until it can no longer take effect,
// and then checks whether the topic exists.
func (c *Catalog) create(ctx context.Context, at driver.Topic, settings driver.TopicSettings) error {
	server := c.deps.Server
	err := server.CreateTopic(ctx, at, settings)
	if driver.IsMissing(err) { // the stream was deleted
		if err := OccupyGrantedIDs(ctx, server, c.deps.Log, at.Stream); err != nil {
			return err
		}
		if _, err := server.EnsureStream(ctx, at.Stream); err != nil {
			return err
		}
		err = server.CreateTopic(ctx, at, settings)
	}
	// Go on only if the request got no response, and can no longer take effect.
	if unanswered := driver.AsUnanswered(err); unanswered == nil || unanswered.Settle(ctx) != nil {
		return err
	}
	details, err := server.Topic(ctx, at)
	switch {
	case driver.IsMissing(err):
		return fmt.Errorf("%w: the connection closed before topic %s was created", backend.ErrUnavailable, at.Name)
	case err != nil:
		return fmt.Errorf("%w: %w", backend.ErrOutcomeUnknown, err)
	case details.PartitionsCount != settings.Partitions:
		return fmt.Errorf("%w: topic %s has %d of %d partitions", backend.ErrOutcomeUnknown, at.Name, details.PartitionsCount, settings.Partitions)
	}
	return nil
}

// changeError translates the server's error for a topic change. It logs the errors that only an operator can fix.
func (c *Catalog) changeError(topic string, err error) error {
	kind, explained := driver.Refusal(err)
	switch code := driver.Code(err); {
	case code == ierror.TopicNameAlreadyExistsCode:
		return backend.ErrTopicExists
	case code == ierror.UnauthorizedCode:
		c.deps.Log.Error("Iggy denied a topic change; give the gateway's user the permission manage_topics for the stream",
			zap.String("topic", topic), zap.Error(err))
	case driver.IsMissing(err):
		return backend.ErrUnknownTopic
	case c.deps.Guard.ChangeFailed(c.deps.Server, topic, err):
		return fmt.Errorf("%w: %w", backend.ErrOutcomeUnknown, diskguard.ErrUnsaved)
	case code != 0 && (kind == nil || errors.Is(kind, backend.ErrStorage)):
		c.deps.Log.Error("Iggy failed to change a topic; see the Iggy server's log", zap.String("topic", topic), zap.Error(err))
	}
	if kind == nil || errors.Is(err, backend.ErrOutcomeUnknown) {
		return err
	}
	return fmt.Errorf("%w: %w", kind, explained)
}

// DeleteTopic implements backend.Topics. It deletes the topic in Iggy first. If the gateway then crashes, the next
// start removes the topic's journal keys.
//
// It waits for the topic's sends in flight before it takes the locks, so that changes of other topics need not wait for
// those sends too.
func (c *Catalog) DeleteTopic(ctx context.Context, id uuid.UUID) error {
	before, err := c.lookup(ctx, id)
	if err != nil {
		return err
	}
	release, err := c.partitions.Quiesce(ctx, id)
	if err != nil {
		return err
	}
	defer release()
	t, end, err := c.beginChangeOf(ctx, id, changesPartitions)
	if err != nil {
		return err
	}
	defer end()
	// Quiesce has not stopped the sends to partitions that were added after it.
	if t.Info.Partitions != before.Info.Partitions {
		return fmt.Errorf("%w: partitions were just added to topic %s", backend.ErrUnavailable, t.Info.Name)
	}
	c.changeEntryOf(id, func(e *entry) { e.deleting = true })
	defer c.changeEntryOf(id, func(e *entry) { e.deleting = false })
	confirmed := false // Iggy has acknowledged the deletion
	err = c.unlocked(func() error {
		err := c.deps.Server.DeleteTopic(ctx, t.At)
		confirmed = err == nil
		return driver.Settled(ctx, err)
	})
	if err != nil && !driver.IsMissing(err) {
		return c.changeError(t.Info.Name, err)
	}
	if confirmed {
		c.changeEntryOf(id, func(e *entry) { e.deleted = true })
	}
	err = c.refreshLocked(ctx)
	if err == nil {
		err = c.finishDeletion(ctx, t)
	}
	switch deleted := c.cache.get(id) == nil; {
	case deleted && err != nil:
		c.deps.Log.Warn("the journal keys of a deleted topic will be removed later", zap.String("topic", t.Info.Name), zap.Error(err))
	case err != nil:
		return fmt.Errorf("%w: %w", backend.ErrOutcomeUnknown, err)
	case !deleted:
		return fmt.Errorf("%w: topic %s was not deleted", backend.ErrUnavailable, t.Info.Name)
	}
	return nil
}

// finishDeletion removes the bases and the journal keys of a topic, if its deletion is proven; admin is held. Deleting
// the bases takes requests for each partition. So it happens here, with admin released, and not in a refresh, which
// would block all lookups of unknown topics meanwhile.
func (c *Catalog) finishDeletion(ctx context.Context, t *Topic) error {
	var latest entry
	c.changeEntryOf(t.Info.ID, func(e *entry) { latest = *e })
	if latest.deleted && t.Info.Config.Rewrite {
		err := c.unlocked(func() error { return c.deleteBases(ctx, t.Slot, latest) })
		if err != nil {
			return err
		}
	}
	c.changeEntryOf(t.Info.ID, func(e *entry) { e.deleting = false })
	return c.removeDeleted(ctx)
}

// GrowTopic implements backend.Topics. Iggy's size limit is for the whole topic, so it has to grow with the number of
// partitions. GrowTopic raises it before it adds them, because a topic that briefly keeps too much loses nothing.
func (c *Catalog) GrowTopic(ctx context.Context, id uuid.UUID, total int32) (err error) {
	t, end, err := c.beginChangeOf(ctx, id, changesPartitions)
	if err != nil {
		return err
	}
	defer end()
	if total <= t.Info.Partitions {
		return backend.ErrPartitionCount
	}
	if err := checkRewritePartitions(t.Info.Overrides, total); err != nil {
		return err
	}
	retention := c.changeRetention()
	defer func() { err = retention.end(ctx, err) }()
	// Size 0 is Iggy's "server default", which must not become a limit of 0 bytes.
	if size := t.clamp(retentionOf(t.Info.Config, total)).MaxSize; size != t.Retention.MaxSize && t.Retention.MaxSize != 0 {
		if err := retention.set(ctx, t, driver.Retention{Expiry: t.Retention.Expiry, MaxSize: size}); err != nil {
			return err
		}
	}
	added := uint32(total - t.Info.Partitions) // #nosec G115 -- positive
	err = c.prepare(t.Info.Name, t, func() error { return driver.Settled(ctx, c.deps.Server.AddPartitions(ctx, t.At, added)) })
	if err != nil {
		return c.changeError(t.Info.Name, err)
	}
	t, err = c.reread(ctx, id)
	if err == nil && t.Info.Partitions < total {
		return fmt.Errorf("%w: topic %s still has %d partitions", backend.ErrUnavailable, t.Info.Name, t.Info.Partitions)
	}
	return err
}

// AlterTopic implements backend.Topics. It changes the retention in Iggy before it stores the overrides in the journal,
// because Iggy may reject the change.
func (c *Catalog) AlterTopic(ctx context.Context, id uuid.UUID, change func(map[string]string) (map[string]string, error)) (err error) {
	t, end, err := c.beginChangeOf(ctx, id, changesConfigs)
	if err != nil {
		return err
	}
	defer end()
	overrides, managed, err := t.alteration(c.deps.Configs, change)
	if err != nil {
		return err
	}
	if err := topicconfig.CheckMirrorChange(t.Info.Overrides, overrides); err != nil {
		return &backend.ConfigError{Name: topicconfig.MirrorSource, Reason: err.Error()}
	}
	declarations := c.deps.Meta.SetDeclared(id, declaredIn(overrides))
	if overrides, err = topicconfig.KeepFormat(t.Info.Overrides, overrides); err != nil {
		return &backend.ConfigError{Name: topicconfig.Format, Reason: err.Error()}
	}
	if overrides, err = topicconfig.KeepRewrite(t.Info.Overrides, overrides); err != nil {
		return &backend.ConfigError{Name: topicconfig.Rewrite, Reason: err.Error()}
	}
	if err := c.checkRewriteConfig(overrides); err != nil {
		return err
	}
	if err := checkRewritePartitions(overrides, t.Info.Partitions); err != nil && !topicconfig.Rewrites(t.Info.Overrides) {
		return err
	}
	unchanged := maps.Equal(overrides, t.Info.Overrides) && declarations == nil && managed == t.Managed
	if unchanged && !c.entries[t.Slot].inDoubt { // an earlier commit that is in doubt has to be overwritten
		return nil
	}
	wanted := t.clamp(retentionOf(c.deps.Configs.Resolve(overrides), t.Info.Partitions))
	retention := c.changeRetention()
	defer func() { err = retention.end(ctx, err) }()
	if !sameRetention(wanted, t.Retention) {
		if err := retention.set(ctx, t, wanted); err != nil {
			return err
		}
	}
	changes := append(c.deps.Meta.RaiseVersion(overrides), metastore.SetOverrides(id, topicconfig.WithFormat(overrides, "")))
	changes = append(changes, declarations...)
	if managed {
		changes = append(changes, metastore.SetManaged(id))
	}
	if err := c.deps.Meta.Commit(ctx, changes); err != nil {
		if errors.Is(err, backend.ErrOutcomeUnknown) {
			c.changeEntry(t.Slot, func(e *entry) { e.inDoubt = true })
		}
		return err
	}
	c.changeEntry(t.Slot, func(e *entry) { e.altered, e.inDoubt = true, false })
	t, err = c.reread(ctx, id)
	if err == nil && !sameRetention(t.Retention, wanted) {
		return fmt.Errorf("%w: Iggy does not show the requested retention for topic %s", backend.ErrOutcomeUnknown, t.Info.Name)
	}
	return err
}

// reread refreshes the catalog after a change, and returns the changed topic; admin is held.
func (c *Catalog) reread(ctx context.Context, id uuid.UUID) (*Topic, error) {
	if err := c.refreshLocked(ctx); err != nil {
		return nil, fmt.Errorf("%w: %w", backend.ErrOutcomeUnknown, err)
	}
	return c.cached(id)
}
