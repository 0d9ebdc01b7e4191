package active

import (
	"context"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

const (
	leaveTimeout = 10 * time.Second
	// redirectTime is how long a gateway goes on responding after the handover. A client that
	// learns the new leader from a response resumes sooner than one that is disconnected.
	redirectTime = 500 * time.Millisecond
	// drainTime is how long the requests that other gateways have forwarded may then take.
	drainTime = 2 * time.Second

	// HandoverTime is the most that the handover adds to a shutdown.
	HandoverTime = leaveTimeout + redirectTime + drainTime
)

// kafkaServer is what presence needs of a *server.Server.
type kafkaServer interface {
	Bound() []server.Bound
	Ready() error
}

// presence makes the gateway a broker of the cluster while its server accepts clients.
type presence struct {
	roles  scaleout.Roles
	server kafkaServer
	log    *zap.Logger
}

func (p presence) endpoints() (endpoints []backend.Endpoint) {
	for _, l := range p.server.Bound() {
		endpoints = append(endpoints, backend.Endpoint{Listener: l.Name, Host: l.Host, Port: l.Port})
	}
	return endpoints
}

// register comes before announce, so that no client sees the gateway without its rack.
func (p presence) register(ctx context.Context, entries backend.Entries, node *settings.Node) error {
	if err := scaleout.Register(ctx, entries, backend.Gateway{ID: node.ID, Rack: node.Rack, Endpoints: p.endpoints()}); err != nil {
		return fmt.Errorf("register the gateway with the controller: %w", err)
	}
	return nil
}

func (p presence) announce(ctx context.Context) error {
	if err := p.roles.Announce(ctx, p.endpoints()); err != nil {
		return fmt.Errorf("announce the gateway to the controller: %w", err)
	}
	return nil
}

// leave hands the partitions over. A failure only delays the move, so it is no error.
func (p presence) leave(ctx context.Context) {
	if p.server.Ready() != nil {
		return // the program has stopped the server, because the lease is lost
	}
	began := time.Now()
	bounded, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	if err := p.roles.Leave(bounded); err != nil {
		p.log.Warn("cannot hand the partitions over; they move when this gateway's lease has ended", zap.Error(err))
		return
	}
	m := p.roles.Membership()
	if !slices.ContainsFunc(m.Gateways, func(g backend.Gateway) bool { return g.ID != m.Self && !g.Leaving }) {
		return
	}
	p.log.Info("handed the partitions over", zap.Duration("took", time.Since(began)))
	_ = backoff.Sleep(ctx, redirectTime)
}
