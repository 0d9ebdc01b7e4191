package v08_test

import (
	"context"
	"io"
	"log"
	"strconv"
	"testing"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/transport"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/v08"
)

const (
	// soon guards against hangs. No test depends on how much of it passes.
	soon = time.Minute
	tick = 2 * time.Millisecond
)

func TestMain(m *testing.M) {
	log.SetOutput(io.Discard) // the SDK's lines
	iggytest.SetDefaultVersion(iggytest.V08)
	goleak.VerifyTestMain(m)
}

// configFor is a configuration for a test's server. Its timeouts never expire, so
// a call that returns has not waited for one.
func configFor(address string) driver.Config {
	cfg := driver.DefaultConfig()
	cfg.Address, cfg.Username, cfg.Password = address, iggytest.Username, iggytest.Password
	cfg.RequestTimeout, cfg.ConnectTimeout = time.Hour, time.Hour
	return cfg
}

// What the driver's pool reports, and its limits.
var errAway, errDeadline = pool.ErrUnreachable, transport.ErrTimeout

const maxPartitions, perPartition, growTries = 250, 40 * time.Millisecond, 5

// observed is a driver with its configuration and its metrics.
type observed struct {
	*v08.Driver
	cfg      driver.Config
	registry *prometheus.Registry
}

func create(t *testing.T, cfg driver.Config, log *zap.Logger) *observed {
	t.Helper()
	registry := prometheus.NewRegistry()
	c, err := v08.New(cfg, driver.Options{Log: log, Metrics: registry})
	require.NoError(t, err)
	return &observed{c, cfg, registry}
}

func (c *observed) send(ctx context.Context, t driver.Topic, partition uint32, messages []iggcon.IggyMessage) error {
	_, err := c.Send(ctx, t, partition, driver.Encode(v08.Layout{}, messages))
	return err
}

func (c *observed) sendOn(ctx context.Context, connection uint64, t driver.Topic, partition uint32, messages []iggcon.IggyMessage) (uint64, error) {
	return c.SendOn(ctx, connection, t, partition, driver.Encode(v08.Layout{}, messages))
}

// start makes a driver that is closed with the test.
func start(t *testing.T, cfg driver.Config) *observed {
	t.Helper()
	c := create(t, cfg, zaptest.NewLogger(t))
	ctx, cancel := context.WithTimeout(t.Context(), soon)
	defer cancel()
	require.NoError(t, c.Start(ctx))
	t.Cleanup(c.Close)
	return c
}

// messages are n messages whose payloads are their numbers.
func messages(n int) []iggcon.IggyMessage {
	out := make([]iggcon.IggyMessage, n)
	for i := range out {
		out[i] = message([]byte(strconv.Itoa(i)))
	}
	return out
}

func message(payload []byte) iggcon.IggyMessage {
	return iggcon.IggyMessage{Header: iggcon.NewMessageHeader(iggcon.MessageID{}, uint32(len(payload)), 0), Payload: payload}
}

// topicWith makes a topic in a stream of its own.
func topicWith(t *testing.T, c *observed, partitions uint32) driver.Topic {
	t.Helper()
	topic := driver.Topic{Stream: iggytest.UniqueStream(t), Name: "topic"}
	_, err := c.EnsureStream(t.Context(), topic.Stream)
	require.NoError(t, err)
	err = c.CreateTopic(t.Context(), topic, driver.TopicSettings{Partitions: partitions, Retention: driver.Retention{Expiry: iggcon.IggyExpiryNeverExpire}})
	require.NoError(t, err)
	return topic
}

// each runs a test with the stand-in and with the real server.
func each(t *testing.T, test func(*testing.T, iggytest.Server), opts ...iggytest.Option) {
	t.Parallel()
	iggytest.Each(t, func(t *testing.T, start iggytest.Start) {
		t.Parallel()
		test(t, start(t, opts...))
	})
}
