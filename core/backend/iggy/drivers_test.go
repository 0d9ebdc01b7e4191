package iggy

import (
	"errors"
	"fmt"
	"testing"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// createTopic creates a topic and its stream. Iggy 0.9 may leave a change undecided that meets a
// login or a logout, so it retries.
func createTopic(t *testing.T, d driver.Driver, at driver.Topic, settings driver.TopicSettings) {
	t.Helper()
	require.NoError(t, retry(t.Context(), func() error {
		if _, err := d.EnsureStream(t.Context(), at.Stream); err != nil {
			return err
		}
		if _, err := d.Topic(t.Context(), at); !driver.IsMissing(err) {
			return err
		}
		return d.CreateTopic(t.Context(), at, settings)
	}))
}

// eachDriver runs a test with the driver of every version. The stream has a topic with 20 partitions.
func eachDriver(t *testing.T, test func(t *testing.T, d driver.Driver, at driver.Topic)) {
	t.Parallel()
	iggytest.EachVersion(t, func(t *testing.T, start iggytest.Start) {
		cfg := DefaultConfig()
		cfg.Address, cfg.Username, cfg.Password = start(t, iggytest.NoFsync()).Address(), iggytest.Username, iggytest.Password
		cfg.RequestTimeout, cfg.ConnectTimeout, cfg.Connections = soon, soon, driver.Connections{Send: 2, Poll: 2, Admin: 1}
		d, err := dial(t.Context(), cfg, Options{Log: zap.NewNop()})
		require.NoError(t, err)
		require.NoError(t, d.Start(t.Context()))
		defer d.Close()
		at := driver.Topic{Stream: "s", Name: "t"}
		createTopic(t, d, at, driver.TopicSettings{Partitions: 20, Retention: driver.KeepAll, SegmentSize: 1})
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

// Each partition has its own result, and the runs of a send become consecutive messages.
func TestDriversServeManyPartitions(t *testing.T) {
	eachDriver(t, func(t *testing.T, d driver.Driver, at driver.Topic) {
		const missing = 20
		run := func(payload string) *driver.Run {
			return driver.Encode(d.Capabilities().Layout, []iggcon.IggyMessage{{Payload: []byte(payload)}})
		}
		for id := range uint32(missing + 1) {
			_, sendErr := d.Send(t.Context(), at, id, run("a"), run("b"), run(fmt.Sprint(id)))
			polled, pollErr := d.Poll(t.Context(), at, id, iggcon.OffsetPollingStrategy(1), 100)
			if id == missing {
				require.Equal(t, ierror.PartitionNotFoundCode, driver.Code(sendErr))
				require.Equal(t, ierror.PartitionNotFoundCode, driver.Code(pollErr))
				break
			}
			require.NoError(t, errors.Join(sendErr, pollErr))
			messages := polled.Messages
			require.Equal(t, []uint64{1, 2, 2}, []uint64{messages[0].Header.Offset, polled.Current, uint64(len(messages))})
			require.Equal(t, fmt.Sprint("b", id), string(messages[0].Payload)+string(messages[1].Payload))
		}
	})
}
