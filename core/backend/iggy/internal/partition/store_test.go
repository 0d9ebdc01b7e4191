package partition

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/batchcache"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/clock"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/diskguard"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/epochs"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/faketest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/fence"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/reader"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/writer"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

var (
	by         = faketest.By
	native     = faketest.Native
	natives    = faketest.Natives
	toMessages = faketest.ToMessages
	messages   = faketest.LogLines
)

// soon guards against hangs. No test depends on how much of it passes.
const soon = time.Minute

type testConfig struct {
	Config
	CacheBytes int64
}

type testOptions struct {
	Now                func() time.Time
	checkpointInterval time.Duration
}

// Store connects Logs to a catalog and a metastore, as package iggy does.
type Store struct {
	*Logs
	*catalog.Catalog
	*metastore.Groups
	closed atomic.Bool
}

// fakes is a store over a fake server and a fake journal.
type fakes struct {
	testing.TB
	*faketest.Fixture
	cfg     testConfig
	opts    testOptions
	fenced  bool                              // each start begins a term
	terms   uint32                            // so far
	caps    func(*driver.Capabilities)        // may change those of the server
	wrap    func(driver.Driver) driver.Driver // may replace the server
	configs []string                          // of the topic of readerFakes
	*Store
}

func capable(change func(*driver.Capabilities)) func(*fakes) {
	return func(f *fakes) { f.caps = change }
}

// withCaps is a server with other capabilities.
type withCaps struct {
	driver.Driver
	caps driver.Capabilities
}

func (s withCaps) Capabilities() driver.Capabilities { return s.caps }

// newFakes starts a store after prepare has changed the fakes.
func newFakes(t testing.TB, prepare ...func(*fakes)) *fakes {
	t.Helper()
	f := &fakes{TB: t, Fixture: faketest.NewFixture(t), fenced: fencedByDefault}
	f.cfg = testConfig{CacheBytes: 64 << 20, Config: Config{
		SendBytes: 4 << 20, MaxReplyBytes: 128 << 20, PollInterval: 100 * time.Millisecond, Prefetches: 4,
		RequestTimeout: 5 * time.Second, ProducerExpiration: 24 * time.Hour,
		Clock: clock.New(time.Now, func(context.Context) (clock.Write, error) { return clock.Write{}, nil }), // it has no skew
	}}
	f.opts = testOptions{Now: time.Now, checkpointInterval: time.Hour}
	for _, p := range prepare {
		p(f)
	}
	f.Run(f.open)
	return f
}

// open starts a store in place of the last one.
func (f *fakes) open() faketest.Store {
	f.Helper()
	server, running := f.Dial(), tasks.New()
	caps := server.Capabilities()
	if f.caps != nil {
		f.caps(&caps)
	}
	if server = (withCaps{server, caps}); f.wrap != nil {
		server = f.wrap(server)
	}
	guard := diskguard.New(f.Logger, running)
	meta, err := metastore.Open(f.Journal, 2*time.Second)
	require.NoError(f, err)
	names, err := catalog.ParseNames("kafka", "kafka-gateway", "")
	require.NoError(f, err)
	topics := catalog.New(catalog.Deps{Server: server, Meta: meta, Names: names, Configs: f.NewConfigs(), Guard: guard, Tasks: running, Log: f.Logger})
	term := fence.NoTerm()
	if f.terms++; f.fenced {
		term = fence.NewTerm("cluster", f.terms, true)
	}
	leaderEpochs := &epochs.Topics{}
	logs := New(f.cfg.Config, Deps{
		Server: server, Lease: fence.Unfenced{}, Catalog: topics, Meta: meta, Cache: batchcache.New(f.cfg.CacheBytes), Epochs: leaderEpochs,
		Guard: guard, Tasks: running, Log: f.Logger, Now: f.opts.Now, LastConnection: server.LastConnection, Term: term, ProducerIDs: writer.SharedProducerIDs{},
		FailedReads: stored.NewFailedReads(f.Logger),
	})
	f.Store = &Store{Logs: logs, Catalog: topics, Groups: metastore.NewGroups(meta, topics, metastore.DefaultMaxBytes)}
	ids, err := topics.Load(context.Background(), logs)
	require.NoError(f, err)
	require.NoError(f, leaderEpochs.Begin(context.Background(), meta, f.opts.Now(), ids))
	interval := f.opts.checkpointInterval
	running.Go(func(ctx context.Context) { logs.CheckpointEvery(ctx, interval) })
	return f.Store
}

// find looks for a topic until the catalog is new enough to have seen what was
// done to the server before.
func (f *fakes) find(name string) (backend.Topic, error) {
	f.Helper()
	require.NoError(f, f.Refresh(context.Background(), time.Now()))
	return f.Topic(context.Background(), name)
}

func (s *Store) Close() error {
	if !s.closed.Swap(true) {
		s.env.Tasks.Stop()
		s.Checkpoint(context.Background())
	}
	return nil
}

func (s *Store) partition(ctx context.Context, id backend.Partition) (*Partition, error) {
	if s.closed.Load() {
		return nil, backend.ErrUnavailable
	}
	return s.Get(ctx, id)
}

func (s *Store) Read(ctx context.Context, r backend.Read) ([]byte, backend.Bounds, error) {
	p, err := s.partition(ctx, r.Partition)
	if err != nil {
		return nil, backend.Bounds{}, err
	}
	return p.Read(ctx, r)
}

func (s *Store) Available(ctx context.Context, id backend.Partition, offset, limit int64) (int64, backend.Bounds, error) {
	p, err := s.partition(ctx, id)
	if err != nil {
		return 0, backend.Bounds{}, err
	}
	return p.Available(ctx, offset, limit)
}

func (s *Store) Bounds(ctx context.Context, id backend.Partition) (backend.Bounds, error) {
	p, err := s.partition(ctx, id)
	if err != nil {
		return backend.Bounds{}, err
	}
	return p.Bounds(ctx)
}

func (s *Store) FindTime(ctx context.Context, id backend.Partition, ms int64) (backend.Found, error) {
	p, err := s.partition(ctx, id)
	if err != nil {
		return reader.NotFound, err
	}
	return p.FindTime(ctx, ms)
}

func (s *Store) FindMaxTime(ctx context.Context, id backend.Partition) (backend.Found, error) {
	p, err := s.partition(ctx, id)
	if err != nil {
		return reader.NotFound, err
	}
	return p.FindMaxTime(ctx)
}

func (s *Store) DeleteRecords(ctx context.Context, id backend.Partition, before int64) (int64, error) {
	p, err := s.partition(ctx, id)
	if err != nil {
		return -1, err
	}
	return p.DeleteRecords(ctx, before)
}

func (s *Store) DescribeProducers(ctx context.Context, id backend.Partition) ([]backend.ProducerState, error) {
	p, err := s.partition(ctx, id)
	if err != nil {
		return nil, err
	}
	return p.DescribeProducers(ctx)
}
