package catalog

import (
	"maps"
	"testing"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/retention"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// A native topic with the server's default size shows retention.bytes=0. The gateway must
// not apply that, even if a client writes it back.
func TestDefaultSizeIsNoLimit(t *testing.T) {
	topic := &Topic{Listing: Listing{Retention: driver.Retention{Expiry: driver.KeepAll.Expiry}}}
	topic.Info.Overrides = map[string]string{retentionBytes: "0"}
	topic.Info.Config = topicconfig.Config{Delete: true}
	configs, err := topicconfig.NewCatalog(nil)
	require.NoError(t, err)
	set := func(name, value string) (map[string]string, bool) {
		overrides, managed, err := topic.alteration(configs, func(present map[string]string) (map[string]string, error) {
			next := maps.Clone(present)
			next[name] = value
			return next, nil
		})
		require.NoError(t, err)
		return overrides, managed
	}

	overrides, managed := set(retentionMs, "5")
	require.True(t, managed)
	require.Equal(t, map[string]string{retentionMs: "5"}, overrides)

	overrides, managed = set(retentionBytes, "0")
	require.True(t, managed)
	require.Empty(t, overrides)

	overrides, _ = set(retentionBytes, "1")
	require.Equal(t, map[string]string{retentionBytes: "1"}, overrides)

	_, managed = set("max.message.bytes", "5")
	require.False(t, managed)

	topic.Managed = true
	require.EqualValues(t, -1, topic.Limits().Bytes)
}

func setConfig(f *fakes, id uuid.UUID, name, value string) error {
	return f.AlterTopic(f.Context(), id, func(present map[string]string) (map[string]string, error) {
		next := map[string]string{}
		maps.Copy(next, present)
		next[name] = value
		return next, nil
	})
}

func TestWritingBackADefaultHidesNoNativeRecords(t *testing.T) {
	f := newFakes(t)
	f.Server.Native(t, "kafka", "native", 1, 50*iggcon.Second, driver.Unlimited)
	topic, err := f.find("native")
	require.NoError(t, err)
	for range 2 { // the second time, they are overrides
		for name, value := range map[string]string{cleanupPolicy: "delete", retentionBytes: "-1", topicconfig.Rewrite: "false"} {
			require.NoError(t, setConfig(f, topic.ID, name, value))
			require.Equal(t, retention.Limits{Ms: -1, Bytes: -1}, f.cache.get(topic.ID).Limits(), name)
		}
	}
	require.NoError(t, setConfig(f, topic.ID, retentionMs, "50000"))
	require.Equal(t, retention.Limits{Ms: 50000, Bytes: -1}, f.cache.get(topic.ID).Limits())
}

// Other changes must not turn the server's default size into a limit of 0 bytes, which would
// hide every record once the topic is managed.
func TestDefaultSizeSurvivesOtherChanges(t *testing.T) {
	for name, change := range map[string]func(*fakes, uuid.UUID) error{
		"another config":  func(f *fakes, id uuid.UUID) error { return setConfig(f, id, "max.message.bytes", "5000") },
		"more partitions": func(f *fakes, id uuid.UUID) error { return f.GrowTopic(f.Context(), id, 2) },
	} {
		t.Run(name, func(t *testing.T) {
			f := newFakes(t)
			f.Server.Native(t, "kafka", "native", 1, driver.KeepAll.Expiry, 0)
			topic, err := f.find("native")
			require.NoError(t, err)
			require.NoError(t, change(f, topic.ID))
			require.NoError(t, setConfig(f, topic.ID, retentionMs, "60000"))
			require.Equal(t, retention.Limits{Ms: 60000, Bytes: -1}, f.cache.get(topic.ID).Limits())
		})
	}
}
