package vsr

import (
	"math"
	"testing"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
)

func TestMain(m *testing.M) { iggytest.Main(m) }

const (
	patience = time.Minute
	tick     = 2 * time.Millisecond
)

var (
	topic  = driver.Topic{Stream: "s", Name: "t"}
	atEnd  = iggcon.OffsetPollingStrategy(math.MaxUint64)
	builds = []iggytest.Version{iggytest.V09, iggytest.V010}
)

// fixture is a started driver whose server has the topic, with two partitions.
type fixture struct {
	*testing.T
	*Driver
	server iggytest.Server
}

func config(server iggytest.Server) driver.Config {
	cfg := driver.DefaultConfig()
	cfg.Address, cfg.Username, cfg.Password = server.Address(), iggytest.Username, iggytest.Password
	cfg.Connections = driver.Connections{Send: 1, Poll: 1, Admin: 1}
	cfg.RequestTimeout, cfg.ConnectTimeout, cfg.MaxBackoff = patience, patience, 50*time.Millisecond
	return cfg
}

func start(t *testing.T, cfg driver.Config, opts driver.Options) (*Driver, error) {
	t.Helper()
	d, err := New(cfg, opts)
	require.NoError(t, err)
	t.Cleanup(d.Close)
	return d, d.Start(t.Context())
}

func optionsFor(server iggytest.Addressed) driver.Options {
	if iggytest.VersionOf(server) == iggytest.V010 {
		return driver.Options{Protocol: driver.Protocol010}
	}
	return driver.Options{}
}

func newFixture(t *testing.T, server iggytest.Server) fixture {
	t.Helper()
	d, err := start(t, config(server), optionsFor(server))
	require.NoError(t, err)
	_, err = d.EnsureStream(t.Context(), topic.Stream)
	require.NoError(t, err)
	require.NoError(t, d.CreateTopic(t.Context(), topic, driver.TopicSettings{Partitions: 2, Retention: driver.KeepAll, SegmentSize: 1}))
	f := fixture{t, d, server}
	f.awaitPartitions()
	return f
}

// each runs a test on the fakes of all builds, and on the real servers.
func each(t *testing.T, test func(f fixture)) {
	t.Parallel()
	iggytest.EachOf(t, builds, func(t *testing.T, start iggytest.Start) { test(newFixture(t, start(t))) })
}

// fake returns a fixture on a server that can inject faults.
func fake(t *testing.T, v iggytest.Version) (fixture, *iggytest.Standin) {
	t.Parallel()
	server := iggytest.StandIn(t, iggytest.At(v))
	return newFixture(t, server), server
}

func messages(payloads ...string) *driver.Run {
	all := make([]iggcon.IggyMessage, len(payloads))
	for i, payload := range payloads {
		all[i].Payload = []byte(payload)
	}
	return driver.Encode(codec.Layout{}, all)
}

// send appends to partition 0, and returns the base offset.
func (f fixture) send(payloads ...string) uint64 {
	f.Helper()
	receipt, err := f.Send(f.Context(), topic, 0, messages(payloads...))
	require.NoError(f, err)
	require.True(f, receipt.HasOffset)
	return receipt.BaseOffset
}

// read returns the payloads in partition 0 from an offset on, by offset.
func (f fixture) read(from uint64) map[uint64]string {
	f.Helper()
	polled, err := f.Poll(f.Context(), topic, 0, iggcon.OffsetPollingStrategy(from), 100)
	require.NoError(f, err)
	defer polled.Release()
	payloads := map[uint64]string{}
	for _, m := range polled.Messages {
		payloads[m.Header.Offset] = string(m.Payload)
	}
	return payloads
}

// restart kills the server, and waits until the driver has reconnected.
func (f fixture) restart() { f.startAfter(f.server.Kill) }

func (f fixture) startAfter(kill func()) {
	f.Helper()
	before := f.LastConnection()
	kill()
	f.server.Start()
	require.Eventually(f, func() bool { return f.LastConnection() >= before+3 && f.Up() }, patience, tick)
}

// awaitPartitions waits until a real server has the files of the topic's partitions, which it creates
// after its response. A test that kills it would otherwise interrupt that.
func (f fixture) awaitPartitions() {
	f.Helper()
	if _, fake := f.server.(*iggytest.Standin); fake {
		return
	}
	other, err := start(f.T, config(f.server), optionsFor(f.server)) // a barrier changes what a driver knows
	require.NoError(f, err)
	defer other.Close()
	for id := range uint32(2) {
		require.NoError(f, other.Sync(f.Context(), topic, id))
	}
}

// server09 returns the version of a driver for Iggy 0.9.
func (f fixture) server09() server09 { return f.version.(server09) }
