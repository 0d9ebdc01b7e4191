package iggy

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// createNative creates a topic as a native client does.
func (b *box) createNative(stream, topic string) {
	b.Helper()
	_, err := b.store.server.EnsureStream(b.Context(), stream)
	require.NoError(b, err)
	require.NoError(b, b.store.server.CreateTopic(b.Context(), driver.Topic{Stream: stream, Name: topic},
		driver.TopicSettings{Partitions: 1, Retention: driver.KeepAll, SegmentSize: 1}))
}

func (b *box) topicNames() (names []string) {
	b.Helper()
	require.NoError(b, b.store.catalog.Refresh(b.Context(), time.Now()))
	for _, t := range b.store.catalog.Cached() {
		names = append(names, t.Info.Name)
	}
	return names
}

func TestTopicMapPatterns(t *testing.T) {
	t.Parallel()
	iggytest.EachVersion(t, func(t *testing.T, start iggytest.Start) {
		ctx := t.Context()
		b := newBox(t, start(t, iggytest.NoFsync()), func(c *Config) {
			c.TopicMap = "shop.*=shop/*, orders=shop/orders, log.*=logs/app-*, typo.*=shpo/*, gone=shop/gone"
		})
		for _, at := range [][2]string{{"shop", "carts"}, {"kafka", "shop.carts"}, {"logs", "app-web"}, {"logs", "audit"}, {"crm", "people"}} {
			b.createNative(at[0], at[1])
		}
		require.Equal(t, []string{"log.web", "shop.carts"}, b.topicNames(), "without a restart")

		created, err := b.store.CreateTopic(ctx, backend.NewTopic{Name: "shop.returns", Partitions: 1})
		require.NoError(t, err)
		appended := b.store.Append(ctx, []backend.Append{{Partition: backend.Partition{Topic: created.ID}, Batch: recordtest.Values("a", "b").Batch(t)}})
		require.NoError(t, appended[0].Err)
		native, err := b.store.server.Topic(ctx, driver.Topic{Stream: "shop", Name: "returns"})
		require.NoError(t, err)
		require.EqualValues(t, 1, native.Partitions[0].CurrentOffset)

		_, err = b.store.CreateTopic(ctx, backend.NewTopic{Name: "shop.orders", Partitions: 1})
		require.ErrorContains(t, err, `has the Kafka name "orders"`)
		require.Equal(t, []string{"log.web", "shop.carts", "shop.returns"}, b.topicNames(), "orders was not created under another name")

		require.Equal(t, "crm", b.advice("streams"))
		require.Equal(t, "gone=shop/gone, orders=shop/orders, typo.*=shpo/*", b.advice("entries"))
		require.Equal(t, "kafka/shop.carts", b.advice("hidden_topics"))
		require.Equal(t, "logs/audit", b.advice("unmapped_topics"))

		b.cfg.TopicMap = "store.*=shop/*"
		renamed, err := b.reopen().Topic(ctx, "store.returns")
		require.NoError(t, err)
		require.Equal(t, created.ID, renamed.ID, "offsets and configs are stored under the ID")
	})
}

func topicMapFile(t *testing.T, content string) string {
	path := filepath.Join(t.TempDir(), "topics.toml")
	require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

const apacheTopicMap = "default_stream = 'events'\n[topics.orders]\nstream = 'billing'\ntopic = 'orders_v2'\n"

func TestTopicMapFile(t *testing.T) {
	t.Parallel()
	iggytest.EachVersion(t, func(t *testing.T, start iggytest.Start) {
		b := newBox(t, start(t, iggytest.NoFsync()), func(c *Config) { c.TopicMap, c.TopicMapFile = "shop.*=shop/*", topicMapFile(t, apacheTopicMap) })
		streams, err := b.store.server.StreamNames(t.Context())
		require.NoError(t, err)
		require.ElementsMatch(t, []string{"events", "kafka-gateway"}, streams)
		dir, err := b.store.LogDir(t.Context())
		require.NoError(t, err)
		require.Equal(t, "iggy://"+b.cfg.Address+"/events", dir.Path)
		for _, at := range [][2]string{{"events", "clicks"}, {"billing", "orders_v2"}, {"shop", "carts"}, {"kafka", "other"}} {
			b.createNative(at[0], at[1])
		}
		require.Equal(t, []string{"clicks", "orders", "shop.carts"}, b.topicNames())
	})
}

func TestTopicMapFileConflicts(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*Config){
		`default_stream is "events", but iggy.stream is "mine"; remove iggy.stream`: func(c *Config) { c.Stream = "mine" },
		`default_stream "events" is iggy.internal_stream`:                           func(c *Config) { c.InternalStream = "events" },
		`[topics."orders"]: topic "orders" has an entry already`:                    func(c *Config) { c.TopicMap = "orders=s/t" },
		`[topics."orders"]: topic "bills" points there already`:                     func(c *Config) { c.TopicMap = "bills=billing/orders_v2" },
		`"missing.toml" cannot be read`:                                             func(c *Config) { c.TopicMapFile = "missing.toml" },
	} {
		cfg := DefaultConfig()
		cfg.TopicMapFile = topicMapFile(t, apacheTopicMap)
		change(&cfg)
		require.ErrorContains(t, cfg.Validate(), "iggy.topic_map_file: "+want)
	}
}
