//go:build synctests

package simulation

import "time"

// promise is when all partitions accept writes again, by the table in docs/reference/deployment.md.
type promise struct {
	// tenths of iggy.lease_time, which are seconds at its default.
	tenths time.Duration
	// needsHealing means that partitions may be unavailable while the fault lasts.
	needsHealing bool
	// extra does not shrink with the lease.
	extra time.Duration
}

var (
	atOnce      = promise{}
	crashed     = promise{tenths: 3}
	silent      = promise{tenths: 10}
	iggyReturns = afterHealing(promise{tenths: 3})
	// After slow logins, a gateway lets Iggy rest before the next one.
	slowLogins = afterHealing(promise{tenths: 10, extra: 3 * time.Second})

	// The manual has no time for these. The worst pair is a silent controller that a silent member
	// follows. The loss of an Iggy node may take four request timeouts, and cause a takeover.
	twoFaults = afterHealing(promise{tenths: 20})
	nodeLost  = promise{tenths: 30}
)

func afterHealing(p promise) promise { return promise{p.tenths, true, p.extra} }

const (
	// restartWithoutProof is how long a lone gateway waits for one that stopped while Iggy was unreachable.
	restartWithoutProof = 15 * time.Second
	// fixedDelays is for the gateway's reconnection, which does not shrink with the lease, and for two
	// probes: one can meet a partition that moves again.
	fixedDelays = time.Second + 2*probeInterval
	// roundTrips is for a gateway's start and the recovery of its partitions. The manual assumes a fast network.
	roundTrips = 80
	// handoverTrips is for each further active gateway. When it returns, partitions move to it once more.
	handoverTrips = 20
	// clientRecovery is what the workload's clients may need once the gateways serve again: their
	// request, session and rebalance timeouts. No transaction times out that soon.
	clientRecovery = 25 * time.Second
)

func (p promise) at(leaseTime time.Duration) time.Duration { return p.tenths * leaseTime / 10 }

// limit returns the time that a seed allows for a promise.
func (p plan) limit(promised promise) time.Duration {
	trips := time.Duration(roundTrips)
	if active(p) {
		trips += handoverTrips * time.Duration(p.Gateways-1)
	}
	return promised.at(p.Lease) + promised.extra + fixedDelays + trips*(2*p.Latency+p.Jitter)
}
