package catalog

import (
	"testing"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/retention"
	"github.com/iggykafka/gateway/core/topicconfig"
)

func TestTopicDefaultsReachOnlyManagedTopics(t *testing.T) {
	t.Parallel()
	const week = 7 * 24 * iggcon.Hour
	f := newFakes(t, func(f *fakes) { f.Server.Native(t, "kafka", "old", 1, week, driver.Unlimited) })
	plain := f.Create("plain", 2)
	f.Create("own", 1, "retention.ms", "5000")
	alter := func() error {
		return f.AlterTopicDefaults(t.Context(), func(topicconfig.Defaults) (topicconfig.Defaults, error) {
			return topicconfig.Defaults{Cluster: map[string]string{"log.retention.ms": "1000", "message.max.bytes": "77"}}, nil
		})
	}
	f.Journal.Fail(backend.ErrUnavailable)
	require.ErrorIs(t, alter(), backend.ErrUnavailable)
	f.Journal.Fail(nil)
	_, err := f.find("plain")
	require.NoError(t, err)
	require.NoError(t, alter(), "repeating the request completes it")

	for range 2 {
		require.Equal(t, limits(iggcon.Second, driver.Unlimited), f.settings("plain"))
		require.Equal(t, limits(5*iggcon.Second, driver.Unlimited), f.settings("own"))
		require.Equal(t, limits(week, driver.Unlimited), f.settings("old"))
		require.Empty(t, f.cache.get(plain.ID).Info.Overrides)
		require.Equal(t, retention.Limits{Ms: 1000, Bytes: -1}, f.cache.get(plain.ID).Limits())

		old := f.cache.byName("old")
		require.Equal(t, retention.Limits{Ms: -1, Bytes: -1}, old.Limits())
		require.Equal(t, map[string]string{"retention.ms": "604800000"}, old.Info.Overrides)
		require.EqualValues(t, 77, old.Info.Config.MaxMessageBytes)
		f.Restart()
	}
}
