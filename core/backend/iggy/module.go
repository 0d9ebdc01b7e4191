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

// Module provides the Iggy backend, as it is and as a backend.Backend. It asks for Config, *topicconfig.Catalog and
// *zap.Logger; it connects when the graph starts and lets go when the graph stops.
// Metrics are registered where a prometheus.Registerer is provided. When another
// gateway takes the internal stream over, it ends the program with exit code 1.
// Options may be provided to set what Config does not.
var Module = fx.Module("iggy", fx.Provide(Provide, BackendOf))

// BackendOf returns the backend for a store. Among several active gateways, it sends the calls that
// the store refuses to the gateway that serves them, and serves theirs. Call it once, before Start.
func BackendOf(s *Store) backend.Backend {
	r := s.Roles()
	if r == nil {
		return s
	}
	// The other gateway may wait for one request to Iggy before it makes its own.
	return routed.New(s, r, s.opts.ScaleOut.Peers, 2*s.cfg.RequestTimeout)
}

// Params is what the module asks for.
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
	p.Lifecycle.Append(fx.StopHook(func(ctx context.Context) { leaderepoch.Outlast(ctx, highestEpoch(s), s.opts.Now()) }))
	p.Lifecycle.Append(fx.StartStopHook(s.Start, s.Close))
	p.Lifecycle.Append(fx.StartHook(func() { leaderepoch.WarnIfAhead(opts.Log, highestEpoch(s), s.opts.Now()) }))
	return s
}

// highestEpoch returns the highest leader epoch that clients may have seen.
func highestEpoch(s *Store) int32 {
	if s.meta == nil { // it has not started
		return 0
	}
	highest, _ := epochs.Stored(s.meta) // the start has checked it
	return highest
}
