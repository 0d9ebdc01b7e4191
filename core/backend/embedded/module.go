package embedded

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/storage/leaderepoch"
	"github.com/iggykafka/gateway/internal/util/memdisk"
)

// Module provides the embedded store as the backend. It requires Config,
// *topicconfig.Catalog and *zap.Logger, and optionally Options. The store opens
// when the fx application starts, and closes when it stops.
var Module = fx.Module("embedded", fx.Provide(Provide))

// MemoryModule provides the same store on an in-memory file system, for tests
// and demos. Nothing outlives the process, and Config.Dir and Config.MustExist are ignored.
// Its disk has half of the memory that the process may use.
var MemoryModule = fx.Module("memory", fx.Provide(ProvideInMemory))

// Params are the dependencies of both modules.
type Params struct {
	fx.In
	Lifecycle fx.Lifecycle
	Config    Config
	Catalog   *topicconfig.Catalog
	Log       *zap.Logger
	Options   Options               `optional:"true"`
	Metrics   prometheus.Registerer `optional:"true"`
}

// Provide is Module's constructor.
func Provide(p Params) backend.Backend {
	opts := p.Options
	if opts.Log == nil {
		opts.Log = p.Log.Named("storage")
	}
	s := New(p.Config, p.Catalog, opts)
	if s.sizeLimit.IsSet() {
		p.Lifecycle.Append(fx.StartHook(func() error { return s.limitReport.Metrics.Register(p.Metrics) }))
	}
	// Leader epochs are derived from the clock. On shutdown, wait up to a second for the clock to
	// pass the current epoch, so that the next start gets a higher one, even from a restored backup.
	p.Lifecycle.Append(fx.StopHook(func(ctx context.Context) { leaderepoch.Outlast(ctx, s.identity.Epoch(), s.opts.Now()) }))
	p.Lifecycle.Append(fx.StartStopHook(s.Start, s.Close))
	return s
}

// ProvideInMemory is MemoryModule's constructor.
func ProvideInMemory(p Params) backend.Backend {
	if p.Options.FS == nil {
		p.Options.FS, p.Options.Volatile = memdisk.New(memdisk.DefaultSize()), true
	}
	p.Config.Dir, p.Config.MustExist = "/memory", false
	return Provide(p)
}
