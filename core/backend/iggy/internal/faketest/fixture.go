package faketest

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// Store is the Iggy store, or the part of it that a package tests.
type Store interface {
	CreateTopic(context.Context, backend.NewTopic) (backend.Topic, error)
	Close() error
}

// Fixture runs a store over a fake server and a fake journal, which outlive its restarts.
type Fixture struct {
	Server  *Server
	Journal *Journal
	Wire    *Driver // of the latest Dial
	Logger  *zap.Logger
	Logged  *observer.ObservedLogs

	t     testing.TB
	open  func() Store
	store Store
}

// NewFixture returns empty fakes, which a test can change before Run.
func NewFixture(t testing.TB) *Fixture {
	core, logged := observer.New(zap.InfoLevel)
	return &Fixture{t: t, Server: NewServer(), Journal: NewJournal(), Logger: zap.New(core), Logged: logged}
}

// Run opens a store, which is closed when the test ends.
func (f *Fixture) Run(open func() Store) {
	f.open = open
	f.store = open()
	f.t.Cleanup(func() { require.NoError(f.t, f.store.Close()) })
}

// Restart closes the store and opens another one.
func (f *Fixture) Restart() {
	f.t.Helper()
	require.NoError(f.t, f.store.Close())
	f.store = f.open()
}

// Dial returns a new driver for the server. It keeps it in Wire, so that a test can replace its halves.
func (f *Fixture) Dial() driver.Driver {
	f.Wire = &Driver{Messages: f.Server, Admin: f.Server}
	return f.Wire
}

// NewConfigs returns the topic configs of a gateway that has just started.
func (f *Fixture) NewConfigs() *topicconfig.Catalog {
	configs, err := topicconfig.NewCatalog(nil)
	require.NoError(f.t, err)
	return configs
}

// Create creates a topic. The configs are keys and values in turn.
func (f *Fixture) Create(name string, partitions int32, configs ...string) backend.Topic {
	f.t.Helper()
	overrides := map[string]string{}
	for i := 0; i+1 < len(configs); i += 2 {
		overrides[configs[i]] = configs[i+1]
	}
	topic, err := f.store.CreateTopic(context.Background(), backend.NewTopic{Name: name, Partitions: partitions, Overrides: overrides})
	require.NoError(f.t, err)
	return topic
}
