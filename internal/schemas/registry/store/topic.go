package store

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/schemas/registry/catalog"
	"github.com/iggykafka/gateway/internal/storage"
	"github.com/iggykafka/gateway/internal/storage/format"
)

const (
	cleanupPolicy = "cleanup.policy"
	flushMessages = "flush.messages"
	readBytes     = 1 << 20
)

// Topic is the Log and the Writer of a gateway's own backend.
type Topic struct {
	Backend backend.Backend
	// ReadOnly leaves the topic to another registry.
	ReadOnly bool
	// Following reports whether a replica still follows its source. It is nil unless the gateway is
	// or was a replica.
	Following func(context.Context) (bool, error)
}

// Extent implements Log.
func (t Topic) Extent(ctx context.Context) (at Extent, err error) {
	at.Topic, err = t.Backend.Topic(ctx, TopicName)
	if several := scaleout.RolesOf(t.Backend); several != nil && errors.Is(err, backend.ErrUnknownTopic) {
		if err := several.Sync(ctx); err != nil { // another gateway may have just created it
			return at, fmt.Errorf("%w: %v", backend.ErrUnavailable, err)
		}
		at.Topic, err = t.Backend.Topic(ctx, TopicName)
	}
	if errors.Is(err, backend.ErrUnknownTopic) {
		return Extent{}, nil
	}
	at.OnReplica = t.Following != nil
	if err == nil {
		at.Bounds, err = t.Backend.Bounds(ctx, backend.Partition{Topic: at.ID})
	}
	return at, err
}

// Read implements Log.
func (t Topic) Read(ctx context.Context, topic uuid.UUID, offset int64) ([]byte, error) {
	batches, _, err := t.Backend.Read(ctx, backend.Read{Partition: backend.Partition{Topic: topic}, Offset: offset, MaxBytes: readBytes, AtLeastOne: true})
	return batches, err
}

func readOnly(reason string) error {
	return catalog.Errorf(catalog.NotPermitted, "The registry is read-only, because %s.", reason)
}

// CanWriteTo reports whether a backend has what the registry needs for a change: the conditional
// append of the built-in backends, and a [Guard]. A wrapper without Unwrap hides both.
func CanWriteTo(b backend.Backend) bool {
	_, guarded := backend.As[*guard](b)
	return guarded && storage.ConditionalAppenderOf(b) != nil
}

// checkGateway is the part of Check that does not depend on the topic.
func (t Topic) checkGateway() error {
	switch {
	case t.ReadOnly:
		return readOnly("registry.read_only is set")
	case !CanWriteTo(t.Backend):
		return readOnly("this program's storage backend does not support it")
	}
	return nil
}

// Check implements Writer.
func (t Topic) Check(topic backend.Topic) error {
	if err := t.checkGateway(); err != nil {
		return err
	}
	if reason := whyForeign(t.Backend, topic); reason != "" {
		return readOnly(TopicName + " " + reason)
	}
	return nil
}

// whyForeign returns why the registry must leave the topic to other writers, or "" if it may write. One such writer is
// migrate: if its copy has other offsets than the source, the copy has cleanup.policy=delete until it is finished.
func whyForeign(b backend.Backend, t backend.Topic) string {
	switch _, hasFormats := backend.As[backend.TopicFormats](b); {
	case t.Config.MirrorSource != "":
		return "is a mirror that has not been promoted"
	case !t.Config.Compact || t.Config.Delete:
		return "does not have cleanup.policy=compact; finish the migration that copies it, or set that config"
	case t.Partitions != 1:
		return "has more than one partition"
	case hasFormats && !t.Config.BatchFormat:
		return "does not have iggy.format=batch, which needs Iggy 0.9 or later"
	}
	return ""
}

// Create implements Writer. The registry creates the topic only for its first change, and not at startup, because
// migrate refuses to copy into an existing topic.
func (t Topic) Create(ctx context.Context) (uuid.UUID, error) {
	if err := t.checkGateway(); err != nil {
		return uuid.Nil, err
	}
	if t.Following != nil {
		if follows, err := t.Following(ctx); err != nil {
			return uuid.Nil, fmt.Errorf("find out whether the replica has been promoted: %w", err)
		} else if follows {
			return uuid.Nil, readOnly("the gateway is a replica that has not been promoted")
		}
	}
	configs := map[string]string{cleanupPolicy: "compact", flushMessages: "1"}
	if _, ok := backend.As[backend.TopicFormats](t.Backend); ok {
		configs[topicconfig.Format] = topicconfig.FormatBatch
	}
	created, err := t.Backend.CreateTopic(ctx, backend.NewTopic{Name: TopicName, Partitions: 1, Overrides: configs})
	if refused, ok := errors.AsType[*backend.ConfigError](err); ok {
		return uuid.Nil, readOnly(fmt.Sprintf("%s cannot be created: %v", TopicName, refused))
	}
	// On a promoted replica, the source may have had a topic that never arrived here. Its IDs may be in use.
	if t.Following != nil {
		return uuid.Nil, err
	}
	return created.ID, err
}

// Append implements Writer.
func (t Topic) Append(ctx context.Context, at Extent, records []catalog.Record) error {
	if err := t.Check(at.Topic); err != nil {
		return err
	}
	batch, err := batchOf(records, int(at.Config.MaxMessageBytes))
	// Each write must be flushed, but a migrated topic may lack flush.messages=1. So add that config, except on Iggy,
	// where adding it would have no effect.
	if err == nil && at.Config.FlushMessages != 1 && !at.Config.BatchFormat {
		err = t.Backend.AlterTopic(ctx, at.ID, func(present map[string]string) (map[string]string, error) {
			changed := map[string]string{}
			maps.Copy(changed, present)
			changed[flushMessages] = "1"
			return changed, nil
		})
	}
	if err != nil {
		return err
	}
	return storage.ConditionalAppenderOf(t.Backend)(ctx, storage.ConditionalAppend{Partition: backend.Partition{Topic: at.ID}, Batch: batch, End: at.End})
}

// RestoreID implements Writer.
func (t Topic) RestoreID(ctx context.Context) ([]byte, error) {
	stored, err := t.Backend.Entries(ctx, format.KindRestore)
	if err != nil {
		return nil, fmt.Errorf("find out whether the store has been restored: %w", err)
	}
	id := stored[format.RestoreID]
	return id, format.CheckEntry(format.KindRestore, format.RestoreID, id)
}

// batchOf puts the records into one batch. limit is the topic's max.message.bytes, and applies to each record, so that
// a schema can be copied to any topic with the same limit. It does not apply to the whole batch, because the deletion
// of a subject has to be one batch, however many versions the subject has.
func batchOf(records []catalog.Record, limit int) (record.Batch, error) {
	const overhead = 256 // for the batch's header and the mark
	var b record.Builder
	b.Begin(nil, record.Start{BaseTimestamp: time.Now().UnixMilli()})
	for i, r := range records {
		if size := len(r.Key) + len(r.Value) + overhead; size > limit {
			return record.Batch{}, catalog.Errorf(catalog.TooLarge, "The schema needs %d bytes, and max.message.bytes of %s is %d.", size, TopicName, limit)
		}
		b.Add(&record.Record{OffsetDelta: int32(i), Key: r.Key, Value: r.Value}) // #nosec G115 -- the catalog limits the versions
	}
	batch, _, err := record.Parse(b.Finish(-1))
	return batch, err
}
