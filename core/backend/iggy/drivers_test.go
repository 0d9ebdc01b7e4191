package iggy

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// eachDriver runs a test with the driver of every version. The stream has a topic with 20 partitions.
func eachDriver(t *testing.T, test func(t *testing.T, d driver.Driver, at driver.Topic)) {
	t.Parallel()
	iggytest.EachVersion(t, func(t *testing.T, start iggytest.Start) {
		cfg := DefaultConfig()
		cfg.Address, cfg.Username, cfg.Password = start(t).Address(), iggytest.Username, iggytest.Password
		cfg.RequestTimeout, cfg.ConnectTimeout, cfg.Connections = soon, soon, driver.Connections{Send: 2, Poll: 2, Admin: 1}
		d, err := dial(t.Context(), cfg, Options{Log: zap.NewNop()})
		require.NoError(t, err)
		require.NoError(t, d.Start(t.Context()))
		defer d.Close()
		at := driver.Topic{Stream: "s", Name: "t"}
		_, err = d.EnsureStream(t.Context(), at.Stream)
		require.NoError(t, err)
		require.NoError(t, d.CreateTopic(t.Context(), at, driver.TopicSettings{Partitions: 20, Retention: driver.KeepAll, SegmentSize: 1}))
		test(t, d, at)
	})
}

func TestDriversDeleteStreams(t *testing.T) {
	eachDriver(t, func(t *testing.T, d driver.Driver, at driver.Topic) {
		require.NoError(t, d.DeleteStream(t.Context(), at.Stream))
		_, err := d.Stream(t.Context(), at.Stream)
		require.True(t, driver.IsMissing(err), err)
		require.True(t, driver.IsMissing(d.DeleteStream(t.Context(), at.Stream)))
	})
}
