package iggy

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/faketest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/core/topicconfig"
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

func woken(t testing.TB, ch <-chan struct{}) {
	t.Helper()
	select {
	case <-ch:
	case <-time.After(soon):
		t.Fatal("not woken")
	}
}

func isRetriable(err error) bool {
	return errors.Is(err, backend.ErrUnavailable) || errors.Is(err, backend.ErrOutcomeUnknown) || errors.Is(err, context.Canceled)
}

// fakes is a store over a fake server and a fake journal.
type fakes struct {
	testing.TB
	server  *faketest.Server
	wire    *faketest.Client
	journal *faketest.Journal
	cfg     Config
	opts    Options
	logs    *observer.ObservedLogs
	*Store
}

// newFakes starts a store after prepare has changed the fakes.
func newFakes(t testing.TB, prepare ...func(*fakes)) *fakes {
	t.Helper()
	core, logs := observer.New(zapcore.InfoLevel)
	f := &fakes{TB: t, server: faketest.NewServer(), journal: faketest.NewJournal(), logs: logs}
	f.cfg, f.opts = DefaultConfig(), Options{Log: zap.New(core), checkpointInterval: time.Hour, skipChecks: true}
	for _, p := range prepare {
		p(f)
	}
	f.start()
	t.Cleanup(func() { require.NoError(t, f.Store.Close()) })
	return f
}

func (f *fakes) create(name string, partitions int32, configs ...string) backend.Topic {
	f.Helper()
	overrides := map[string]string{}
	for i := 0; i+1 < len(configs); i += 2 {
		overrides[configs[i]] = configs[i+1]
	}
	topic, err := f.CreateTopic(context.Background(), backend.NewTopic{Name: name, Partitions: partitions, Overrides: overrides})
	require.NoError(f, err)
	return topic
}

// start starts a store in place of the last one.
func (f *fakes) start() {
	f.Helper()
	f.opts.dial = f.dial
	f.opts.openJournal = func(context.Context, driver.Storage, journal.Options) (metastore.Journal, error) {
		return f.journal, nil
	}
	configs, err := topicconfig.NewCatalog(nil)
	require.NoError(f, err)
	f.Store = New(f.cfg, configs, f.opts)
	require.NoError(f, f.Store.Start(context.Background()))
}

func (f *fakes) dial(context.Context, Config, Options) (driver.Driver, error) {
	f.wire = &faketest.Client{Writer: f.server, Admin: f.server}
	return faketest.Driver(f.wire), nil
}
