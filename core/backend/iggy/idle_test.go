package iggy

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// countingDriver counts the requests that concern one stream.
type countingDriver struct {
	driver.Driver
	stream                     string
	lists, descriptions, polls atomic.Int64
}

func (d *countingDriver) Topics(ctx context.Context, stream string) ([]driver.TopicInfo, error) {
	d.lists.Add(1)
	return d.Driver.Topics(ctx, stream)
}

func (d *countingDriver) Topic(ctx context.Context, t driver.Topic) (driver.TopicDetails, error) {
	if t.Stream == d.stream {
		d.descriptions.Add(1)
	}
	return d.Driver.Topic(ctx, t)
}

func (d *countingDriver) Poll(ctx context.Context, t driver.Topic, partition uint32, from iggcon.PollingStrategy, count uint32) (driver.Polled, error) {
	if t.Stream == d.stream {
		d.polls.Add(1)
	}
	return d.Driver.Poll(ctx, t, partition, from, count)
}

// The servers' statistics save the polls of idle partitions, and reveal native writes.
func TestIdlePartitions(t *testing.T) {
	t.Parallel()
	iggytest.EachVersion(t, func(t *testing.T, start iggytest.Start) {
		idlePartitions(t, configFor(start(t, iggytest.NoFsync())))
	})
	t.Run("cluster", func(t *testing.T) {
		iggytest.EachCluster(t, func(t *testing.T, c iggytest.Cluster) { idlePartitions(t, configFor(seeds{address: c.Address()})) })
	})
}

func idlePartitions(t *testing.T, cfg Config) {
	const partitions = 70 // enough for the poller to list the stream
	configs, err := topicconfig.NewCatalog(nil)
	require.NoError(t, err)
	cfg.PollInterval = 20 * time.Millisecond
	cfg.Connections.Send, cfg.Connections.Poll, cfg.Connections.Admin = 1, 1, 1
	server := &countingDriver{stream: cfg.Stream}
	s := New(cfg, configs, Options{
		skipChecks: true, skipCleanup: true, commitTimeout: soon, journalPatience: soon,
		dial: func(ctx context.Context, cfg Config, opts Options) (_ driver.Driver, err error) {
			server.Driver, err = dial(ctx, cfg, opts)
			return server, err
		},
	})
	require.NoError(t, s.Start(t.Context()))
	defer func() { require.NoError(t, s.Close()) }()
	topic, err := s.CreateTopic(t.Context(), backend.NewTopic{Name: "t", Partitions: partitions})
	require.NoError(t, err)

	ids, ends := make([]backend.Partition, partitions), make([]int64, partitions)
	// fetch reads every partition at its end, and reports whether all ends are as expected.
	fetch := func() (expected bool) {
		expected = true
		for i, id := range ids {
			_, bounds, err := s.Available(t.Context(), id, 0, 1)
			expected = expected && err == nil && bounds.End == ends[i]
		}
		return expected
	}
	for i := range ids {
		ids[i] = backend.Partition{Topic: topic.ID, Index: int32(i)}
	}
	require.Eventually(t, fetch, soon, time.Millisecond)
	grown, stop := s.Watch(ids)
	defer stop()

	for _, i := range []uint32{3, 3, 68} {
		_, err := server.Send(t.Context(), driver.Topic{Stream: cfg.Stream, Name: "t"}, i, driver.Encode(server.Capabilities().Layout, natives("native")))
		require.NoError(t, err)
		ends[i]++
		for woken(t, grown); !fetch(); {
			woken(t, grown)
		}
	}

	server.polls.Store(0)
	server.descriptions.Store(0)
	for server.lists.Store(0); server.lists.Load() < 10; time.Sleep(cfg.PollInterval) {
		require.True(t, fetch())
	}
	t.Logf("%d lists, %d descriptions, %d polls", server.lists.Load(), server.descriptions.Load(), server.polls.Load())
	require.Less(t, server.polls.Load(), int64(partitions))
}
