package iggy

import (
	"context"
	"fmt"
	"net"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/transport"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/inspect"
)

// This file runs the checks of package inspect: after a start, which logs the findings, and for Inspect, which
// returns them.

// inspectGrace is how long Inspect waits, beyond iggy.connect_timeout, for a server that
// accepts connections and does not respond.
const inspectGrace = time.Second

// Advice is a finding about the server's settings.
type Advice struct {
	// Fatal is true if the gateway does not start.
	Fatal bool
	// Serious is true if data can be lost, or something does not work.
	Serious bool
	// Text describes the finding and its remedy.
	Text string
	// Fields are the names and values that it is about.
	Fields []zap.Field
}

// newInspector returns an inspector that passes its findings to report.
func newInspector(cfg Config, names catalog.Names, server driver.Driver, report func(inspect.Finding)) inspect.Inspector {
	return inspect.Inspector{
		Server: server, Client: cfg.Config, Names: names, InternalStream: cfg.InternalStream, Durability: cfg.durability(), Report: report,
		Rewriting: catalog.Rewriting(cfg.Compaction.Rewrite), UsesToken: cfg.Token != "" || cfg.TokenFile != "",
	}
}

// checkServer checks the server's settings after a start, and logs the findings. A gateway that does not hold the
// journal leaves out the checks that write, or that concern topics.
func (e *environment) checkServer(running context.Context) {
	o := e.owner.Load()
	ctx, cancel := context.WithTimeout(running, inspect.Timeout)
	defer cancel()
	i := newInspector(e.cfg, e.names, e.guard.Protect(e.server), func(f inspect.Finding) {
		switch {
		case running.Err() != nil: // the check was interrupted by Close
		case f.Serious:
			e.log.Warn(f.Text, f.Fields...)
		default:
			e.log.Info(f.Text, f.Fields...)
		}
	})
	i.CheckServer(ctx)
	i.CheckCluster()
	i.CheckAddress(ctx)
	if o != nil {
		i.CheckClock(ctx)
		i.CheckRetention(o.catalog.Cached())
		i.CheckDurability(ctx)
	}
}

// Inspect checks the configured server as a start does, and also reports the records that are hidden. A gateway may be
// running meanwhile. On Iggy 0.8 it leaves messages of 256 KiB or more in the topic "check" of the internal stream, if
// a gateway has used that stream. An error means that the server is unreachable, is unsupported or denies access.
//
// users is true if the gateway has to read permissions (authorization.authorizer: iggy).
// Checking passwords (sasl.plain.passwords: iggy) needs no permission, because each check
// is a login of its own.
func Inspect(ctx context.Context, cfg Config, users bool, log *zap.Logger) ([]Advice, error) {
	return InspectDeployment(ctx, cfg, users, nil, log)
}

// InspectDeployment is like Inspect, and also compares shared with the settings of the other gateways; see
// Options.Shared.
func InspectDeployment(ctx context.Context, cfg Config, users bool, shared *SharedSettings, log *zap.Logger) ([]Advice, error) {
	ctx, cancel := context.WithTimeout(ctx, inspect.Timeout)
	defer cancel()
	server, err := connectOnce(ctx, cfg, log)
	if err != nil {
		return nil, err
	}
	defer server.Close()
	names, _ := cfg.names() // Validate reports invalid entries; the valid ones are checked
	var advice []Advice
	i := newInspector(cfg, names, server, func(f inspect.Finding) { advice = append(advice, Advice(f)) })
	if err := cfg.checkFormat(server); err != nil {
		advice = append(advice, Advice{Fatal: true, Serious: true, Text: err.Error()})
	}
	i.CheckServer(ctx)
	i.CheckRepair()
	i.CheckCluster()
	i.CheckAddress(ctx)
	if users {
		i.CheckUsers(ctx)
	}
	i.CheckInternalAccess(ctx)
	i.CheckDurability(ctx)
	i.CheckRestarts(ctx)
	i.CheckClock(ctx)
	i.CheckTopics(ctx)
	i.CheckGrowth(ctx)
	i.CheckOpenFiles(ctx)
	i.CheckStreams(ctx)
	i.CheckSettings(ctx, newGate(cfg, names, shared, log))
	i.CheckNativeGroups(ctx)
	return advice, nil
}

// Production has the facts about a server that matter only in production.
type Production struct {
	// User has a warning if the gateway is Iggy's root user.
	User []Advice
	// Copies has a warning if some topics of a cluster stop when one node does.
	Copies []Advice
	// TopicDurability is true if the server syncs the topics for which the gateway asks that, whatever its own settings are.
	TopicDurability bool
}

// InspectProduction asks the configured server for those facts. Errors are those of Inspect.
func InspectProduction(ctx context.Context, cfg Config, log *zap.Logger) (Production, error) {
	server, err := connectOnce(ctx, cfg, log)
	if err != nil {
		return Production{}, err
	}
	defer server.Close()
	p := Production{TopicDurability: server.Capabilities().TopicDurability}
	newInspector(cfg, catalog.Names{}, server, func(f inspect.Finding) { p.User = append(p.User, Advice(f)) }).CheckOwnUser(ctx)
	names, _ := cfg.names() // Validate reports invalid entries; the valid ones are checked
	newInspector(cfg, names, server, func(f inspect.Finding) { p.Copies = append(p.Copies, Advice(f)) }).CheckReplicas(ctx)
	return p, nil
}

// connectOnce returns a started driver with few connections. Unlike a starting gateway, it
// does not wait for an unreachable server.
func connectOnce(ctx context.Context, cfg Config, log *zap.Logger) (driver.Driver, error) {
	return connectOnceWith(ctx, cfg, Options{Log: log})
}

// connectOnceWith is connectOnce with further options.
func connectOnceWith(ctx context.Context, cfg Config, opts Options) (driver.Driver, error) {
	ctx, cancel := context.WithTimeout(ctx, cfg.ConnectTimeout+inspectGrace)
	defer cancel()
	cfg.Connections, cfg.InternalStream = driver.Connections{Send: 1, Poll: 1, Admin: 1}, ""
	if err := cfg.Config.Validate(); err != nil {
		return nil, err
	}
	// dial would keep trying an unreachable server, so a plain connection tests first whether any address responds.
	dialer := net.Dialer{Timeout: cfg.ConnectTimeout}
	if _, err := transport.First(ctx, cfg.Addresses(), func(ctx context.Context, address string) (struct{}, error) {
		conn, err := dialer.DialContext(ctx, "tcp", address)
		if err == nil {
			_ = conn.Close()
		}
		return struct{}{}, err
	}); err != nil {
		return nil, fmt.Errorf("iggy.address: no connection to the Iggy server at %s: %w; %s", cfg.Address, err, driver.ExitAdvice)
	}
	server, err := dial(ctx, cfg, opts.withDefaults())
	if err != nil {
		return nil, err
	}
	return server, server.Start(ctx)
}
