package iggy

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/journal"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// earlierOptions creates topics with other settings than the gateway asks for. It hides that from the gateway, which
// so behaves as a release that has chosen those settings.
type earlierOptions struct {
	driver.Driver
	change func(*driver.TopicSettings)
}

func (d earlierOptions) CreateTopic(ctx context.Context, t driver.Topic, s driver.TopicSettings) error {
	d.change(&s)
	return d.Driver.CreateTopic(ctx, t, s)
}

func (d earlierOptions) Topics(ctx context.Context, stream string) ([]driver.TopicInfo, error) {
	topics, err := d.Driver.Topics(ctx, stream)
	for i := range topics {
		topics[i].UnsyncedOffsets, topics[i].Replicas = false, 3
	}
	return topics, err
}

func withoutSyncedOffsets(s *driver.TopicSettings) { s.SyncOffsets = false }

func (b *box) createTopicsWith(change func(*driver.TopicSettings)) {
	b.wrap(func(d driver.Driver) driver.Driver { return earlierOptions{d, change} })
}

func (b *box) journalTopic() driver.TopicInfo {
	b.Helper()
	topics, err := b.store.server.Topics(b.Context(), b.cfg.InternalStream)
	require.NoError(b, err)
	newest, found := journal.NewestTopic(topics)
	require.True(b, found)
	return newest
}

func (b *box) isWarnedOf(text string) bool {
	b.Helper()
	advice, err := Inspect(b.Context(), b.cfg, false, nil)
	require.NoError(b, err)
	for _, a := range advice {
		if a.Serious && strings.Contains(a.Text, text) {
			return true
		}
	}
	return false
}

func TestJournalThatNeedsAllNodesIsMoved(t *testing.T) {
	t.Parallel()
	const warning = "the internal stream lacks"
	for name, change := range map[string]func(*driver.TopicSettings){
		"unsynced offsets": withoutSyncedOffsets,
		"one replica":      func(s *driver.TopicSettings) { s.Replicas = 1 },
	} {
		t.Run(name, func(t *testing.T) {
			iggytest.EachClusterAt(t, iggytest.V010, func(t *testing.T, c iggytest.Cluster) {
				b := newBox(t, seeds{address: c.Address()})
				require.False(t, b.isWarnedOf(warning))
				b.cfg.InternalStream = "earlier"
				b.createTopicsWith(change)
				p := backend.Partition{Topic: b.create("t").Topic}
				require.NoError(t, b.store.CommitOffsets(t.Context(), "g", []backend.Commit{{Partition: p, CommittedOffset: backend.CommittedOffset{Metadata: "kept"}}}))
				require.True(t, b.isWarnedOf(warning))

				b.wrap(func(d driver.Driver) driver.Driver { return d })
				require.False(t, b.isWarnedOf(warning))
				moved := b.journalTopic()
				require.False(t, moved.UnsyncedOffsets)
				require.EqualValues(t, 3, moved.Replicas)

				b.reopen()
				require.Equal(t, moved.Name, b.journalTopic().Name, "it is moved only once")
				committed, err := b.store.FetchOffsets(t.Context(), "g", []backend.Partition{p})
				require.NoError(t, err)
				require.Equal(t, "kept", committed[p].Metadata)
			})
		})
	}
}

func TestJournalOfASingleServerIsNotMovedForItsOffsets(t *testing.T) {
	t.Parallel()
	b, _ := newBox010(t)
	b.cfg.InternalStream = "earlier"
	b.createTopicsWith(withoutSyncedOffsets)
	b.wrap(func(d driver.Driver) driver.Driver { return d })
	require.True(t, b.journalTopic().UnsyncedOffsets)
	require.False(t, b.isWarnedOf("consumer_offset_durability"))
}

func TestBaseGetsSyncedOffsetsAtItsNextRewrite(t *testing.T) {
	t.Parallel()
	b := newBox(t, seeds{address: iggytest.FakeClusterAt(t, iggytest.V010).Address()})
	b.create("safe")
	b.createTopicsWith(withoutSyncedOffsets)
	p := b.createWithBase(topicconfig.FormatBatch)
	require.Equal(t, "kafka/t", b.advice("topics_that_need_all_nodes"))
	require.Equal(t, "kafka/t", b.advice("topics_with_earlier_bases"))

	b.wrap(func(d driver.Driver) driver.Driver { return d })
	b.churn(p)
	b.rewrite(p)
	base, err := b.store.server.Topic(t.Context(), driver.Topic{Stream: b.listed(p).BaseStream(), Name: b.base(p).Name.String()})
	require.NoError(t, err)
	require.False(t, base.DistrustsRestarts())
	require.EqualValues(t, 3, base.Replicas)
}

func TestJournalHasAllCopiesWhateverIggysDefault(t *testing.T) {
	t.Parallel()
	c := iggytest.RealCluster(t, iggytest.At(iggytest.V010), iggytest.Env("IGGY_CLUSTER_DEFAULT_REPLICATION_FACTOR", "1"))
	b := newBox(t, seeds{address: c.Address()})
	require.EqualValues(t, 3, b.journalTopic().Replicas)
	p := b.createRewritten("t", topicconfig.FormatBatch)
	require.EqualValues(t, 3, backend.ReplicasOf(b.store)(p.Topic))
}

func TestProductionNamesTopicsWithFewerThanThreeCopies(t *testing.T) {
	t.Parallel()
	b := newBox(t, seeds{address: iggytest.FakeClusterAt(t, iggytest.V010).Address()})
	copies := func() []Advice {
		p, err := InspectProduction(t.Context(), b.cfg, nil)
		require.NoError(t, err)
		return p.Copies
	}
	b.create("default")
	require.Empty(t, copies())
	for name, factor := range map[string]int16{"one": 1, "two": 2, "three": 3} {
		_, err := b.store.CreateTopic(backend.WithReplicationFactor(t.Context(), factor), backend.NewTopic{Name: name, Partitions: 1})
		require.NoError(t, err)
	}
	found := copies()
	require.Len(t, found, 1)
	require.Equal(t, []zap.Field{zap.String("topics_with_few_copies", "one, two")}, found[0].Fields)
}
