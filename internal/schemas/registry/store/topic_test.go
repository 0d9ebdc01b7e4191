package store_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/embeddedtest"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/filerange/rangelog"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/schemas/registry/catalog"
	"github.com/iggykafka/gateway/internal/schemas/registry/store"
	"github.com/iggykafka/gateway/internal/storage/fastpath"
)

func TestGuardRefusesOnlyWhatHarmsTheRegistry(t *testing.T) {
	ctx, inner := t.Context(), embeddedtest.Open(t)
	core, logs := observer.New(zap.WarnLevel)
	b := store.Guard(inner, zap.New(core))
	require.Equal(t, backend.ConcurrencyOf(inner), backend.ConcurrencyOf(b))
	require.Zero(t, b.(backend.Concurrent).Concurrency(inner), "it does not speak for a decorator")

	own, err := store.Topic{Backend: b}.Create(ctx)
	require.NoError(t, err)

	policy := func(value string) func(map[string]string) (map[string]string, error) {
		return func(map[string]string) (map[string]string, error) {
			return map[string]string{"cleanup.policy": value}, nil
		}
	}
	require.NoError(t, b.AlterTopic(ctx, own, policy(" compact")))
	require.NoError(t, b.AlterTopic(ctx, own, policy("compact")))
	other, err := b.CreateTopic(ctx, backend.NewTopic{Name: "other", Partitions: 1, Overrides: map[string]string{"cleanup.policy": "compact"}})
	require.NoError(t, err)
	require.NoError(t, b.AlterTopic(ctx, other.ID, policy("delete")))
	require.NoError(t, b.GrowTopic(ctx, other.ID, 2))
	other, err = b.Topic(ctx, "other")
	require.NoError(t, err)
	require.True(t, other.Config.Delete && other.Partitions == 2)
	_, err = b.DeleteRecords(ctx, backend.Partition{Topic: other.ID}, 0)
	require.NoError(t, err)
	produced := b.Append(ctx, []backend.Append{
		{Partition: backend.Partition{Topic: other.ID}, Batch: recordtest.Values("a").Batch(t)},
		{Partition: backend.Partition{Topic: own}, Batch: recordtest.Values("a").Batch(t)},
	})
	require.NoError(t, produced[0].Err)
	require.ErrorIs(t, produced[1].Err, backend.ErrInternalTopic)
	require.Equal(t, 1, logs.Len())
	require.NoError(t, b.DeleteTopic(ctx, other.ID))
	require.ErrorIs(t, b.DeleteTopic(ctx, other.ID), backend.ErrUnknownTopic)
	require.ErrorIs(t, b.AlterTopic(ctx, own, func(map[string]string) (map[string]string, error) { return nil, errBroken }), errBroken)
}

func TestTopicSaysWhyItIsReadOnly(t *testing.T) {
	ctx, inner := t.Context(), embeddedtest.Open(t)
	b := store.Guard(inner, zap.NewNop())
	for want, topic := range map[string]store.Topic{"registry.read_only": {Backend: b, ReadOnly: true}, "does not support": {Backend: inner}} {
		_, err := topic.Create(ctx)
		requireReadOnly(t, err, want)
		require.ErrorContains(t, topic.Check(backend.Topic{}), want)
	}
	replica := store.Topic{Backend: b, Following: func(context.Context) (bool, error) { return false, errBroken }}
	_, err := replica.Create(ctx)
	require.ErrorIs(t, err, errBroken)

	_, err = b.CreateTopic(ctx, backend.NewTopic{Name: store.TopicName, Partitions: 2, Overrides: map[string]string{"cleanup.policy": "compact"}})
	require.NoError(t, err)
	at, err := replica.Extent(ctx)
	require.NoError(t, err)
	require.True(t, at.OnReplica)
	require.ErrorContains(t, replica.Check(at.Topic), "more than one partition")
	for _, both := range []bool{false, true} {
		at.Config.Compact, at.Config.Delete = both, both
		requireReadOnly(t, replica.Check(at.Topic), "cleanup.policy=compact")
	}
}

func requireReadOnly(t *testing.T, err error, reason string) {
	t.Helper()
	var refusal *catalog.Error
	require.ErrorAs(t, err, &refusal)
	require.Equal(t, catalog.NotPermitted, refusal.Code)
	require.Contains(t, refusal.Message, reason)
}

// oldIggy is a backend whose topics have formats, and that cannot create one with the batch format.
type oldIggy struct{ backend.Backend }

func (o oldIggy) Unwrap() backend.Backend { return o.Backend }

func (oldIggy) NewTopicFormat(map[string]string) (string, error) { return "", nil }

func (oldIggy) CreateTopic(_ context.Context, t backend.NewTopic) (backend.Topic, error) {
	return backend.Topic{}, &backend.ConfigError{Name: topicconfig.Format, Reason: "cannot be " + t.Overrides[topicconfig.Format]}
}

func TestTopicNeedsTheBatchFormat(t *testing.T) {
	topic := store.Topic{Backend: store.Guard(oldIggy{embeddedtest.Open(t)}, zap.NewNop())}
	_, err := topic.Create(t.Context())
	requireReadOnly(t, err, "cannot be batch")
	existing := backend.Topic{Partitions: 1}
	existing.Config.Compact = true
	requireReadOnly(t, topic.Check(existing), "iggy.format=batch")
	existing.Config.BatchFormat = true
	require.NoError(t, topic.Check(existing))
}

// lagging is one of several gateways. It learns of changes when it calls sync.
type lagging struct {
	backend.Backend
	scaleout.Roles
	sync func(context.Context) error
}

func (l lagging) Sync(ctx context.Context) error { return l.sync(ctx) }

func TestTopicOfAnotherGatewayIsFound(t *testing.T) {
	b := store.Guard(embeddedtest.Open(t), zap.NewNop())
	isolated := store.Topic{Backend: lagging{Backend: b, sync: func(context.Context) error { return errBroken }}}
	_, err := isolated.Extent(t.Context())
	require.ErrorIs(t, err, backend.ErrUnavailable)

	at, err := store.Topic{Backend: lagging{Backend: b, sync: func(ctx context.Context) error {
		_, err := store.Topic{Backend: b}.Create(ctx)
		return err
	}}}.Extent(t.Context())
	require.NoError(t, err)
	require.NotZero(t, at.ID)
	require.NotContains(t, at.Overrides, topicconfig.Format, "only Iggy has formats")
	_, err = isolated.Extent(t.Context())
	require.NoError(t, err, "a known topic needs no sync")
}

// noLookups fails to find a topic by its name.
type noLookups struct{ backend.Backend }

func (noLookups) Topic(context.Context, string) (backend.Topic, error) {
	return backend.Topic{}, errBroken
}

func TestFailedLookupIsNoMissingTopic(t *testing.T) {
	_, err := store.Topic{Backend: noLookups{embeddedtest.Open(t)}}.Extent(t.Context())
	require.ErrorIs(t, err, errBroken)
}

func TestTopicNeedsConditionalAppends(t *testing.T) {
	hidden := struct{ backend.Backend }{embeddedtest.Open(t)}
	_, err := store.Topic{Backend: store.Guard(hidden, zap.NewNop())}.Create(t.Context())
	requireReadOnly(t, err, "does not support")
}

func TestMigratedTopicKeepsItsConfigsWithoutNeed(t *testing.T) {
	ctx, b := t.Context(), store.Guard(embeddedtest.Open(t), zap.NewNop())
	configs := map[string]string{"cleanup.policy": "compact,compact", "max.message.bytes": "1000"}
	_, err := b.CreateTopic(ctx, backend.NewTopic{Name: store.TopicName, Partitions: 1, Overrides: configs})
	require.NoError(t, err)
	topic := store.Topic{Backend: b}
	at, err := topic.Extent(ctx)
	require.NoError(t, err)
	require.NoError(t, b.AlterTopic(ctx, at.ID, func(present map[string]string) (map[string]string, error) { return present, nil }))
	require.ErrorContains(t, topic.Append(ctx, at, []catalog.Record{{Key: make([]byte, 1000)}}), "max.message.bytes")

	at.Config.BatchFormat = true // as on Iggy
	require.NoError(t, topic.Append(ctx, at, []catalog.Record{catalog.SkipTo(1)}))
	at, err = topic.Extent(ctx)
	require.NoError(t, err)
	require.Equal(t, configs, at.Overrides)
}

// withFastPaths has the fast paths that bypass a method.
type withFastPaths struct {
	backend.Backend
	fastpath.Offer
}

func TestGuardKeepsFastPaths(t *testing.T) {
	inner := new(withFastPaths)
	inner.Offer = fastpath.NewOffer(inner, fastpath.Paths{
		Ranges: func(context.Context, rangelog.Request) (rangelog.Batches, bool) {
			return rangelog.Batches{}, false
		},
		AttachedEntries: true,
	})
	b := store.Guard(inner, zap.NewNop())
	require.Equal(t, []string{fastpath.ZeroCopyFetch, fastpath.AttachedEntries}, fastpath.Of(b).Names())
	require.Zero(t, b.(fastpath.Provider).FastPaths(noLookups{b}), "a decorator's methods must not be bypassed")
}
