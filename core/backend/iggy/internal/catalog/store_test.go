package catalog

import (
	"context"
	"testing"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/diskguard"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/faketest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

var messages = faketest.LogLines

// Store connects a Catalog to a metastore, as package iggy does. It has no partitions.
type Store struct {
	*Catalog
	*metastore.Groups
}

func (*Store) Update(Changes) {}

func (*Store) Quiesce(context.Context, uuid.UUID) (func(), error) { return func() {}, nil }

func (s *Store) Close() error {
	s.deps.Tasks.Stop()
	return nil
}

// fakes is a store over a fake server and a fake journal.
type fakes struct {
	testing.TB
	*faketest.Fixture
	topicMap string
	batches  bool // whether the server can store the batch format
	*Store
}

// newFakes starts a store after prepare has changed the fakes.
func newFakes(t testing.TB, prepare ...func(*fakes)) *fakes {
	t.Helper()
	f := &fakes{TB: t, Fixture: faketest.NewFixture(t)}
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
	guard := diskguard.New(f.Logger, running)
	meta, err := metastore.Open(f.Journal, 2*time.Second)
	require.NoError(f, err)
	names, err := ParseNames("kafka", "kafka-gateway", f.topicMap)
	require.NoError(f, err)
	c := New(Deps{Server: server, Meta: meta, Names: names, Configs: f.NewConfigs(), Guard: guard, Tasks: running, Log: f.Logger})
	if f.batches {
		c.caps.FailedWrites, c.caps.TornWrites = nil, nil
	}
	f.Store = &Store{c, metastore.NewGroups(meta, c, metastore.DefaultMaxBytes)}
	_, err = c.Load(context.Background(), f.Store)
	require.NoError(f, err)
	return f.Store
}

// find looks for a topic until the catalog is new enough to have seen what was
// done to the server before.
func (f *fakes) find(name string) (backend.Topic, error) {
	f.Helper()
	require.NoError(f, f.Refresh(context.Background(), time.Now()))
	return f.Topic(context.Background(), name)
}

// age makes the last refresh a minute old.
func (f *fakes) age() {
	f.cache.mu.Lock()
	defer f.cache.mu.Unlock()
	f.cache.refreshed = time.Now().Add(-time.Minute)
}

// settings returns the retention of a topic in the server.
func (f *fakes) settings(name string) driver.Retention {
	f.Helper()
	t, err := f.Server.Topic(context.Background(), driver.Topic{Stream: "kafka", Name: name})
	require.NoError(f, err, name)
	return limits(t.MessageExpiry, t.MaxTopicSize)
}

func limits(expiry iggcon.Duration, size uint64) driver.Retention {
	return driver.Retention{Expiry: expiry, MaxSize: size}
}
