package iggy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/fence"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/lease"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/internal/util/metric"
)

// The default and the limits of iggy.lease_time.
const (
	defaultLeaseTime = 10 * time.Second
	minLeaseTime     = time.Second
	maxLeaseTime     = time.Hour
)

// ErrWithdrawn is the error of a Start that Withdraw has ended.
var ErrWithdrawn = errors.New("the gateway was stopped before it became active")

func (c Config) leaseTime() time.Duration { return cmp.Or(c.LeaseTime, defaultLeaseTime) }

// timedLease returns the lease time if writes can arrive late and have to be fenced: beside
// standbys, in a cluster, and with Iggy 0.10. Otherwise it returns 0.
func (e *environment) timedLease() time.Duration {
	if e.cfg.Standby || e.server.Capabilities().Unordered() {
		return e.cfg.leaseTime()
	}
	return 0
}

// holderLease returns the lease for everything but the journal, which the gateway holds.
func (e *environment) holderLease(meta *metastore.Store) fence.Lease {
	if e.timedLease() == 0 {
		return fence.Unfenced{}
	}
	held := journalLease(meta, e.server.Generation)
	if !e.server.Capabilities().Unordered() { // one node does not speak for a cluster
		held.Prove = lease.UnlessSameRun(e.server, held.Prove)
	}
	return held
}

func journalLease(meta *metastore.Store, generation func() uint64) *lease.Connected {
	return &lease.Connected{Held: meta.Current, Generation: generation, Prove: func(ctx context.Context) error {
		return meta.CommitInTime(ctx, journal.Change{Key: metastore.KeyProbe})
	}}
}

// Withdraw makes Start return ErrWithdrawn, unless it has already succeeded. It lets a
// standby, whose Start waits without limit, shut down gracefully. It also ends Roles.Announce.
func (s *Store) Withdraw() { s.withdraw() }

// LeaseLost reports whether the store had the lease and has lost it. It serves nothing then.
// With Config.Standby, the program can close it and start a new store, which stands by.
func (s *Store) LeaseLost() bool { return s.leaseLost() }

// InheritLeases spares a store the wait for the leases of an earlier one in the same process. Call it
// before next starts. It does nothing unless the earlier store is closed.
func InheritLeases(next, earlier *Store) {
	if earlier.state.Load() != stateClosed {
		return
	}
	next.former = earlier.former
	if earlier.connected { // an outage must not push the others out
		next.former = next.former.With(earlier.id)
	}
}

// Following reports whether the store is a standby that keeps up with the journal. It stays
// true during a takeover, until the store serves requests. It is false for one of several active
// gateways that keeps failing to join the controller.
func (s *Store) Following() bool {
	if !s.cfg.Standby || s.state.Load() != stateNew || s.mode.excluded() != nil {
		return false
	}
	_, following := s.follower.Owner(s.cfg.leaseTime())
	return following && s.opts.relay.Settled() || (s.mode.acquiredJournal() || s.lost.Load() != nil) && !s.LeaseLost()
}

// notStarted explains why Start has not returned yet.
func (s *Store) notStarted() error {
	owner, following := s.follower.Owner(s.cfg.leaseTime())
	if !following || s.lost.Load() != nil {
		return fmt.Errorf("waiting for the Iggy server at %s, or loading metadata from it", s.cfg.Address)
	}
	if err := s.mode.excluded(); err != nil {
		return fmt.Errorf("excluded by process %d on host %s: %w", owner.PID, owner.Host, err)
	}
	return fmt.Errorf("standby; the active gateway is process %d on host %s", owner.PID, owner.Host)
}

// registerExclusion registers the metric of a gateway that cannot join the others, until the store is closed.
func (s *Store) registerExclusion() error {
	if _, several := s.mode.(*gateway); !several {
		return nil
	}
	var set metric.Set
	set.BoolFunc("scale_out_excluded", "1 if the gateway has been failing to join the controller for iggy.lease_time, 0 otherwise.",
		func() bool { return s.mode.excluded() != nil })
	return s.register(&set)
}

// registerRole registers the role metric of a gateway with standbys, until the store is closed.
func (s *Store) registerRole() error {
	if !s.cfg.Standby {
		return nil
	}
	gauge := func(role string, active bool) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Namespace: "kafka_gateway", Name: "role", ConstLabels: prometheus.Labels{"role": role},
			Help: "1 for the gateway's current role, active or standby, and 0 for the other. Present with iggy.standby.",
		}, func() float64 {
			if (s.serving() == nil) == active {
				return 1
			}
			return 0
		})
	}
	return s.register(gauge("active", true), gauge("standby", false))
}
