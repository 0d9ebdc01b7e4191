package catalog

import (
	"maps"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// A native topic with the server's default size shows retention.bytes=0. The gateway must
// not apply that unless a client asks for it.
func TestDefaultSizeIsNoLimit(t *testing.T) {
	topic := &Topic{Listing: Listing{Retention: driver.Retention{Expiry: driver.KeepAll.Expiry}}}
	topic.Info.Overrides = map[string]string{retentionBytes: "0"}
	topic.Info.Config = topicconfig.Config{Delete: true}
	set := func(name, value string) (map[string]string, bool) {
		overrides, managed, err := topic.alteration(func(present map[string]string) (map[string]string, error) {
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
	require.Equal(t, map[string]string{retentionBytes: "0"}, overrides)

	_, managed = set("max.message.bytes", "5")
	require.False(t, managed)

	topic.Managed = true
	require.EqualValues(t, -1, topic.Limits().Bytes)
}
