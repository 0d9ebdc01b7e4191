package iggy

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/epochs"
	"github.com/iggykafka/gateway/core/backend/internal/routed"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/standby/relay"
	"github.com/iggykafka/gateway/internal/storage/leaderepoch"
	"github.com/iggykafka/gateway/internal/util/network"
)

// Module provides the Iggy backend, both as a *Store and as a backend.Backend. It needs a Config, a
// *topicconfig.Catalog and a *zap.Logger. Options may be provided to set what Config does not, and a
// prometheus.Registerer to get the metrics.
//
// The store connects when the fx application starts, and closes when that stops. If another gateway takes the internal
// stream over, the module ends the program with exit code 1.
var Module = fx.Module("iggy", fx.Provide(Provide, BackendOf))

// BackendOf returns the backend for a store. Among several active gateways, that is a wrapper. It forwards the calls
// that the store refuses to the gateway that can serve them, and serves the calls that other gateways forward. Call it
// once, before Start.
func BackendOf(s *Store) backend.Backend {
	r := s.Roles()
	if r == nil {
		return s
	}
	// The other gateway may wait for one request to Iggy before it makes its own.
	return routed.New(s, r, s.opts.ScaleOut.Peers, 2*s.cfg.RequestTimeout)
}

// Params are the dependencies of Provide.
type Params struct {
	fx.In
	Lifecycle  fx.Lifecycle
	Shutdowner fx.Shutdowner
	Config     Config
	Catalog    *topicconfig.Catalog
	Log        *zap.Logger
	Metrics    prometheus.Registerer `optional:"true"`
	Options    Options               `optional:"true"`
	ScaleOut   *ScaleOutOptions      `optional:"true"`
	Relay      *relay.Relay          `optional:"true"`
	Network    network.Network       `optional:"true"`
}

// Provide is Module's constructor.
func Provide(p Params) *Store {
	opts := p.Options
	opts.network = p.Network
	opts.relay = p.Relay
	if opts.Log == nil {
		opts.Log = p.Log.Named("iggy")
	}
	if opts.Metrics == nil {
		opts.Metrics = p.Metrics
	}
	if opts.ScaleOut == nil {
		opts.ScaleOut = p.ScaleOut
	}
	if opts.OnLost == nil {
		opts.OnLost = func(error) { _ = p.Shutdowner.Shutdown(fx.ExitCode(1)) }
	}
	s := New(p.Config, p.Catalog, opts)
	// Stop hooks run in reverse order, so this one runs after Close.
	p.Lifecycle.Append(fx.StopHook(func(ctx context.Context) { leaderepoch.Outlast(ctx, highestEpoch(s), s.opts.Now()) }))
	p.Lifecycle.Append(fx.StartStopHook(s.Start, s.Close))
	p.Lifecycle.Append(fx.StartHook(func() { leaderepoch.WarnIfAhead(opts.Log, highestEpoch(s), s.opts.Now()) }))
	return s
}

// highestEpoch returns the highest leader epoch that clients may have seen.
func highestEpoch(s *Store) int32 {
	if s.meta == nil { // the store has not started
		return 0
	}
	highest, _ := epochs.Stored(s.meta) // the start has checked it
	return highest
}
