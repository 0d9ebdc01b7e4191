package vsr

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/cluster"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/node"
)

// Driver is a driver.Driver for Iggy 0.10 or 0.9, as a single server or a cluster.
type Driver struct {
	cfg            driver.Config
	dialect        codec.Dialect
	version        version
	priorityStream string
	log            *zap.Logger
	registry       prometheus.Registerer
	metrics        *pool.Metrics

	nodes          *cluster.Cluster
	leader         cluster.Route  // of the metadata
	logs           replicatedLogs // each partition's known end; see replicas.go
	routes         routes         // each partition's primary on server 0.10; see routes.go
	lists          topicLists     // the lists of topics that the leader has confirmed; see leader.go
	lastConnection atomic.Uint64
	emptyLogs      emptyLogs
	emptyChecks    emptyChecks
	checks         sessionBudget  // limits password checks
	stalls         *stallReporter // logs the partitions that stop committing
	refusals       *refusals      // the partitions that server 0.10 does not serve
	// storeFailures limits the log lines about failed sends.
	storeFailures rate.Sometimes
	// surprises limits the log lines about responses that the driver cannot interpret.
	surprises rate.Sometimes
	// waitFailures limits the log lines about failed waiting polls.
	waitFailures rate.Sometimes
}

var _ driver.Driver = (*Driver)(nil)

// New creates a driver for Iggy 0.10 or 0.9, and registers its metrics. It does not connect.
func New(cfg driver.Config, opts driver.Options) (*Driver, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	d := &Driver{cfg: cfg, priorityStream: opts.PriorityStream, log: cmp.Or(opts.Log, zap.NewNop()), registry: opts.Metrics}
	d.stalls = newStallReporter(d.log, driver.ElectionTimeouts*cfg.RequestTimeout)
	d.logs.topics, d.routes.topics = map[driver.Topic]replicatedTopic{}, map[driver.Topic]*topicRoutes{}
	d.lists.streams, d.emptyLogs.topics = map[string][]iggcon.Topic{}, map[driver.Topic]map[uint32]emptyLog{}
	d.refusals = newRefusals(d)
	d.dialect = codec.V09
	if opts.Protocol == driver.Protocol010 {
		d.dialect = codec.V010
	}
	d.storeFailures.Interval, d.waitFailures.Interval, d.surprises.Interval = time.Minute, time.Minute, 10*time.Second
	d.metrics = node.NewMetrics(d.Up)
	var err error
	d.nodes, err = cluster.New(cfg, d.dialect, pool.Options{
		Log: d.log, Metrics: d.metrics, Network: opts.Network, LastConnection: &d.lastConnection, Priority: opts.PriorityStream != "",
	})
	if err == nil {
		err = d.metrics.Register(d.registry)
	}
	if err != nil {
		return nil, err
	}
	switch d.dialect {
	case codec.V010:
		d.version = server010{d}
		d.checks.limiter = rate.NewLimiter(sessionRate, sessionBurst)
	case codec.V09:
		d.version = newServer09(d)
	}
	return d, nil
}

// Start implements driver.Driver.
func (d *Driver) Start(ctx context.Context) error {
	err := d.nodes.Start(ctx)
	if err == nil && d.registry != nil && d.nodes.Replicated() {
		err = d.registry.Register(d.nodes)
	}
	if err != nil {
		d.Close()
	}
	return err
}

// Close implements driver.Driver.
func (d *Driver) Close() {
	d.nodes.Close()
	d.refusals.tasks.Stop()
	if d.registry != nil {
		d.registry.Unregister(d.metrics)
		d.registry.Unregister(d.nodes)
	}
}

// Up implements driver.Driver.
func (d *Driver) Up() bool { return d.nodes.Up() }

// LastConnection implements driver.Driver.
func (d *Driver) LastConnection() uint64 { return d.lastConnection.Load() }

// pollBytes is the size of an efficient poll. The server reads 1 MiB at a time, or 5 MiB to
// get a larger batch, and verifies every batch that a poll touches as a whole. Larger polls
// cost the gateway more CPU time.
const pollBytes = 4 << 20

// Capabilities implements driver.Driver.
func (d *Driver) Capabilities() driver.Capabilities {
	caps := driver.Capabilities{Layout: codec.Layout{}, PollBytes: pollBytes, TopicDurability: true, SparseOffsets: true, Cache: d}
	if d.nodes.Replicated() {
		caps.StaleReads, caps.LateWrites, caps.Barrier, caps.Cluster = true, true, d, d.nodes
	} else {
		caps.Peers = peers{d.nodes.Nodes()[0], d}
	}
	d.version.capabilities(&caps)
	return caps
}

// Stats implements driver.Driver.
func (d *Driver) Stats(ctx context.Context) (*iggcon.Stats, error) {
	return query(ctx, d, pool.NameGetStats, codec.GetStats(), codec.DecodeStats)
}
