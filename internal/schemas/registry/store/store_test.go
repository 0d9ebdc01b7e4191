package store_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/embeddedtest"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/health/fullness"
	"github.com/iggykafka/gateway/internal/schemas/registry/catalog"
	"github.com/iggykafka/gateway/internal/schemas/registry/store"
	"github.com/iggykafka/gateway/internal/storage"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fakeTopic is a log that a test can compact, truncate and copy.
type fakeTopic struct {
	id      uuid.UUID
	records []catalog.Record // by offset; compaction leaves one without a key
	// intercept replaces the next append, which it can make with store.
	intercept func(store func() error) error
}

func (f *fakeTopic) Extent(context.Context) (store.Extent, error) {
	return store.Extent{Topic: backend.Topic{ID: f.id}, Bounds: backend.Bounds{End: int64(len(f.records))}}, nil
}

func (f *fakeTopic) Read(_ context.Context, _ uuid.UUID, offset int64) ([]byte, error) {
	var b record.Builder
	b.Begin(nil, record.Start{BaseOffset: offset})
	for i, r := range f.records[offset:] {
		if r.Key != nil {
			b.Add(&record.Record{OffsetDelta: int32(i), Key: r.Key, Value: r.Value})
		}
	}
	return b.Finish(int32(len(f.records[offset:]) - 1)), nil
}

func (f *fakeTopic) Create(context.Context) (uuid.UUID, error) {
	f.id = uuid.New()
	return f.id, nil
}

func (*fakeTopic) RestoreID(context.Context) ([]byte, error) { return nil, nil }

func (*fakeTopic) Check(backend.Topic) error { return nil }

func (f *fakeTopic) Append(_ context.Context, at store.Extent, records []catalog.Record) error {
	appendAt := func() error {
		err := storage.CheckEnd(at.End, int64(len(f.records)))
		if err == nil {
			f.records = append(f.records, records...)
		}
		return err
	}
	if intercept := f.intercept; intercept != nil {
		f.intercept = nil
		return intercept(appendAt)
	}
	return appendAt()
}

func (f *fakeTopic) compact() {
	seen := map[string]bool{}
	for i, r := range slices.Backward(f.records) {
		if seen[string(r.Key)] || r.Value == nil {
			f.records[i] = catalog.Record{}
		}
		seen[string(r.Key)] = true
	}
}

func (f *fakeTopic) gateway() *store.Store { return store.New(f, f, zap.NewNop()) }

func numbered(n int) catalog.Schema {
	return catalog.Schema{Text: fmt.Sprintf(`{"type":"fixed","name":"F","size":%d}`, n)}
}

func tryRegister(ctx context.Context, s *store.Store, subject string, r catalog.Registration) (id int, err error) {
	err = s.Update(ctx, func(c *catalog.Catalog) ([]catalog.Record, error) {
		v, records, err := c.Register(ctx, subject, r)
		if err == nil {
			id = v.ID
		}
		return records, err
	})
	return id, err
}

// register adds the schema n to a subject of its own, and returns its ID.
func register(t testing.TB, s *store.Store, n int) int {
	id, err := tryRegister(t.Context(), s, fmt.Sprint("s", n), catalog.Registration{Schema: numbered(n)})
	assert.NoError(t, err)
	return id
}

func deleteSubject(ctx context.Context, s *store.Store, subject string, permanent bool) error {
	return s.Update(ctx, func(c *catalog.Catalog) ([]catalog.Record, error) {
		_, records, err := c.DeleteSubject(subject, permanent)
		return records, err
	})
}

func current(t testing.TB, s *store.Store) *catalog.Catalog {
	c, err := s.Current(t.Context())
	require.NoError(t, err)
	return c
}

func TestFullnessFallsOnlyWithAPermanentDeletion(t *testing.T) {
	topic := new(fakeTopic)
	s := topic.gateway()
	register(t, s, 1)
	require.Empty(t, topic.gateway().Fullness(), "this one has not read the topic")
	require.NoError(t, deleteSubject(t.Context(), s, "s1", false))
	require.Equal(t, 1.0/100_000, s.Fullness()[fullness.RegistryVersions])
	require.Equal(t, float64(len(numbered(1).Text))/(256<<20), s.Fullness()[fullness.RegistryBytes])

	require.NoError(t, deleteSubject(t.Context(), s, "s1", true))
	require.Equal(t, fullness.Ratios{fullness.RegistryVersions: 0, fullness.RegistryBytes: 0}, s.Fullness())
}

func TestDeletedIDIsNeverReused(t *testing.T) {
	topic, ctx := new(fakeTopic), t.Context()
	first, idle := topic.gateway(), topic.gateway()
	require.Equal(t, []int{1, 2}, []int{register(t, first, 1), register(t, first, 2)})
	require.Equal(t, 2, current(t, idle).Len())
	require.NoError(t, errors.Join(deleteSubject(ctx, first, "s2", false), deleteSubject(ctx, first, "s2", true)))
	topic.compact()
	require.Equal(t, 1, current(t, idle).Len(), "it has never seen the tombstone")

	restarted := topic.gateway()
	require.Equal(t, 3, register(t, restarted, 3))
	require.NoError(t, restarted.Update(ctx, func(c *catalog.Catalog) ([]catalog.Record, error) { return c.SetMode("", "IMPORT", true) }))
	_, err := tryRegister(ctx, restarted, "other", catalog.Registration{Schema: numbered(4), ID: 2})
	require.ErrorContains(t, err, "has named another schema")
	_, err = tryRegister(ctx, restarted, "other", catalog.Registration{Schema: numbered(2), ID: 2})
	require.NoError(t, err)
}

func TestPausedWriterDecidesAgain(t *testing.T) {
	topic := new(fakeTopic)
	paused, other := topic.gateway(), topic.gateway()
	register(t, paused, 1)
	topic.intercept = func(store func() error) error {
		require.Equal(t, 2, register(t, other, 2))
		return store()
	}
	require.Equal(t, 3, register(t, paused, 3))
}

func TestUnknownOutcome(t *testing.T) {
	topic := new(fakeTopic)
	s := topic.gateway()
	register(t, s, 1)
	unheard := func(store func() error) error { return errors.Join(store(), backend.ErrOutcomeUnknown) }
	topic.intercept = unheard
	require.Equal(t, 2, register(t, s, 2))
	require.Equal(t, 2, current(t, s).Len())

	var late func() error
	topic.intercept = func(store func() error) error { late = store; return backend.ErrOutcomeUnknown }
	require.Equal(t, 3, register(t, s, 3))
	require.ErrorIs(t, late(), backend.ErrOffsetOutOfRange)

	topic.intercept = unheard
	require.ErrorIs(t, deleteSubject(t.Context(), s, "s1", false), backend.ErrOutcomeUnknown, "it is not reported as refused")
}

func TestCopySkipsTheIDsThatItMayLack(t *testing.T) {
	source := new(fakeTopic)
	s := source.gateway()
	register(t, s, 0)
	for _, copied := range []int{0, len(source.records)} {
		replica := &fakeTopic{id: uuid.New(), records: slices.Clone(source.records[:copied])}
		had := current(t, replica.gateway()).HighestID()
		require.Equal(t, had+catalog.ReplicaMargin(replica.id)+1, register(t, replica.gateway(), 1))
		require.Equal(t, had+catalog.ReplicaMargin(replica.id)+2, register(t, replica.gateway(), 2), "it skips once")
	}

	promoted := &fakeTopic{id: uuid.New(), records: slices.Clone(source.records)}
	require.NoError(t, errors.Join(promoted.gateway().Claim(t.Context()), promoted.gateway().Claim(t.Context())))
	next := &fakeTopic{id: uuid.New(), records: slices.Clone(promoted.records)}
	first := 2 + catalog.ReplicaMargin(promoted.id)
	require.Equal(t, []int{first, first + catalog.ReplicaMargin(next.id)}, []int{register(t, promoted.gateway(), 1), register(t, next.gateway(), 2)})
}

func TestCopyThatLacksASkip(t *testing.T) {
	for _, count := range []int{catalog.CopyMargin, 10 * catalog.CopyMargin, catalog.MinReplicaMargin, catalog.ReplicaMargin(uuid.UUID{2})} {
		source := new(fakeTopic)
		s := source.gateway()
		register(t, s, 0)
		replica := &fakeTopic{id: uuid.UUID{1}, records: slices.Clone(source.records)}
		require.NoError(t, s.Update(t.Context(), func(c *catalog.Catalog) ([]catalog.Record, error) {
			_, records, err := c.Skip(c.HighestID(), count)
			return records, err
		}))
		distance := register(t, replica.gateway(), 1) - register(t, s, 2)
		require.Greater(t, max(distance, -distance), catalog.CopyMargin, count)
	}
}

// Release 0.7.0 has stored an imported ID of 2147483647 as the highest one.
func TestExhaustedSequenceRecovers(t *testing.T) {
	topic := new(fakeTopic)
	register(t, topic.gateway(), 1)
	topic.records = append(topic.records, catalog.Record{
		Key: []byte(`{"magic":0,"keytype":"NOOP"}`), Value: fmt.Appendf(nil, `{"highestId":2147483647,"topicId":%q}`, topic.id),
	})
	topic.compact()
	next := 2 + catalog.ReplicaMargin(topic.id)
	require.Equal(t, []int{next, next + 1}, []int{register(t, topic.gateway(), 2), register(t, topic.gateway(), 3)})
}

func TestLogThatLostRecords(t *testing.T) {
	topic := new(fakeTopic)
	witness := topic.gateway()
	register(t, witness, 1)
	kept := len(topic.records)
	register(t, witness, 2)
	current(t, witness)
	topic.records = topic.records[:kept]
	require.Equal(t, 1, current(t, witness).Len())
	require.Greater(t, register(t, witness, 3), 2)
}

func TestGatewaysRaceOnTheEmbeddedStore(t *testing.T) {
	topic := store.Topic{Backend: store.Guard(embeddedtest.Open(t), zap.NewNop())}
	register(t, store.New(topic, topic, zap.NewNop()), 0)
	var gateways sync.WaitGroup
	ids := make([]int, 40)
	for g := range 4 {
		s, reader := store.New(topic, topic, zap.NewNop()), store.New(topic, nil, zap.NewNop())
		gateways.Go(func() {
			for n := 10 * g; n < 10*g+10; n++ {
				ids[n] = register(t, s, n)
				c, err := reader.Current(t.Context())
				assert.True(t, err == nil && catalog.First(c.WithID(ids[n])).Text == numbered(n).Text, err)
			}
		})
	}
	gateways.Wait()
	slices.Sort(ids)
	require.Len(t, slices.Compact(ids), 40)
}

func TestTopicIsEitherTheRegistrysOrAClients(t *testing.T) {
	ctx := t.Context()
	for name, c := range map[string]struct {
		configs map[string]string
		refusal string
	}{
		"migrated":   {map[string]string{"cleanup.policy": "compact"}, ""},
		"unfinished": {map[string]string{"cleanup.policy": "delete"}, "cleanup.policy=compact"},
		"mirror":     {map[string]string{"cleanup.policy": "compact", topicconfig.MirrorSource: "cluster/topic"}, "mirror"},
	} {
		inner := embeddedtest.Open(t)
		b := store.Guard(inner, zap.NewNop())
		require.Empty(t, storage.HiddenCapabilities(inner, b))
		own, err := b.CreateTopic(ctx, backend.NewTopic{Name: store.TopicName, Partitions: 1, Overrides: c.configs})
		require.NoError(t, err)
		other, err := b.CreateTopic(ctx, backend.NewTopic{Name: "other", Partitions: 1})
		require.NoError(t, err)
		produced := b.Append(ctx, []backend.Append{
			{Partition: backend.Partition{Topic: own.ID}, Batch: recordtest.Values("a").Batch(t)},
			{Partition: backend.Partition{Topic: other.ID}, Batch: recordtest.Values("a").Batch(t)},
		})
		require.NoError(t, produced[1].Err)
		topic := store.Topic{Backend: b}
		_, err = tryRegister(ctx, store.New(topic, topic, zap.NewNop()), "s", catalog.Registration{Schema: numbered(1)})
		if c.refusal != "" {
			require.ErrorContains(t, err, c.refusal, name)
			require.NotErrorIs(t, produced[0].Err, backend.ErrInternalTopic, name)
			require.NoError(t, b.DeleteTopic(ctx, own.ID), name)
			continue
		}
		require.NoError(t, err)
		own, _ = b.TopicByID(ctx, own.ID)
		require.EqualValues(t, 1, own.Config.FlushMessages)
		_, err = b.DeleteRecords(ctx, backend.Partition{Topic: own.ID}, 1)
		for _, err := range []error{err, produced[0].Err, b.DeleteTopic(ctx, own.ID), b.GrowTopic(ctx, own.ID, 2)} {
			require.ErrorIs(t, err, backend.ErrInternalTopic)
		}
		require.ErrorContains(t, b.AlterTopic(ctx, own.ID, func(map[string]string) (map[string]string, error) { return nil, nil }), "must stay compact")
	}
}

func TestReplicaWithoutTheTopic(t *testing.T) {
	follows := true
	topic := store.Topic{Backend: store.Guard(embeddedtest.Open(t), zap.NewNop()), Following: func(context.Context) (bool, error) { return follows, nil }}
	s := store.New(topic, topic, zap.NewNop())
	_, err := tryRegister(t.Context(), s, "s", catalog.Registration{Schema: numbered(1)})
	require.ErrorContains(t, err, "has not been promoted")
	follows = false
	require.Greater(t, register(t, s, 1), catalog.MinReplicaMargin)
}
