//go:build synctests

package simulation

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/test/sim"
)

// These tests are about elections in a cluster of Iggy 0.10, during which the journal takes no writes.

var nodeFailures = map[string]func(iggytest.Node){"killed": iggytest.Node.Kill, "frozen": iggytest.Node.Pause, "cut off": iggytest.Node.CutOff}

func onCluster010(mode sim.Mode, lease time.Duration) sim.Spec {
	return sim.Spec{Mode: mode, Gateways: 3, Iggy: iggytest.V010, Cluster: true, Configure: func(c *app.Config) {
		c.Iggy.LeaseTime, c.Iggy.RequestTimeout = lease, lease/2
	}}
}

// elect fails the node that leads everything. The others replace it after the given time.
func (f failover) elect(fail func(iggytest.Node), after time.Duration) {
	f.Cluster.Elect(0)
	f.resumes(afterSilence)
	f.Cluster.SetElectionTime(after)
	fail(f.Cluster.Nodes()[0])
}

func TestElectionCostsNoLease(t *testing.T) {
	const lease = 4 * time.Second
	for name, fail := range nodeFailures {
		for _, mode := range []sim.Mode{sim.Standby, sim.Active} {
			// The last election outlasts the lease of a member too.
			for _, election := range []time.Duration{lease / 2, lease + time.Second, 2*lease + time.Second} {
				t.Run(fmt.Sprintf("%s/%s/%v", name, mode, election), func(t *testing.T) {
					withFailover(t, onCluster010(mode, lease), func(f failover) {
						controller := f.Controller()
						f.elect(fail, election)
						time.Sleep(election)
						f.resumes(lease)
						time.Sleep(2 * lease)
						require.Same(f.t, controller, f.Controller())
						for _, g := range f.Gateways {
							require.NotContains(f.t, g.Warnings(), "has lost its")
						}
					})
				})
			}
		}
	}
}

func TestControllerGivesUpOnAnElectionThatDoesNotEnd(t *testing.T) {
	const lease, fourTimeouts = 4 * time.Second, 8 * time.Second
	withFailover(t, onCluster010(sim.Active, lease), func(f failover) {
		controller := f.Controller()
		f.elect(iggytest.Node.Kill, time.Hour)
		time.Sleep(fourTimeouts)
		require.NotContains(f.t, controller.Warnings(), "has lost its")
		require.Zero(f.t, f.acknowledges(controller))
		time.Sleep(lease)
		require.Contains(f.t, controller.Warnings(), "has lost its lease")
	})
}

// Its clients must not wait for an election that cannot be the cause.
func TestControllerThatLosesTheClusterGivesUpWithItsLease(t *testing.T) {
	const lease = 10 * time.Second
	withFailover(t, onCluster010(sim.Active, lease), func(f failover) {
		controller := f.Controller()
		f.cut(controller.IP, sim.IggyIP)
		time.Sleep(lease)
		require.Contains(f.t, controller.Warnings(), "has lost its lease")
	})
}

// The wait for a gateway that has vanished with the journal's primary overlaps the election.
func TestLostMachineCostsTheLongerOfElectionAndLease(t *testing.T) {
	const lease, election = 10 * time.Second, 8 * time.Second
	for name, victim := range map[string]func(failover) *sim.Gateway{"controller": failover.Controller, "member": failover.other} {
		t.Run(name, func(t *testing.T) {
			withFailover(t, onCluster010(sim.Active, lease), func(f failover) {
				g := victim(f)
				f.elect(iggytest.Node.Pause, election)
				f.t.Cleanup(g.Pause())
				f.resumes(election + afterCrash + time.Second)
			})
		})
	}
}

// Iggy replaces no primary that the other nodes still reach, so its partitions need a gateway that reaches it too.
func TestGatewayThatReachesFewerNodesLeadsNoPartitions(t *testing.T) {
	const lease = 4 * time.Second
	for name, victim := range map[string]func(failover) *sim.Gateway{"controller": failover.Controller, "member": failover.other} {
		t.Run(name, func(t *testing.T) {
			withFailover(t, onCluster010(sim.Active, lease), func(f failover) {
				f.Cluster.Elect(0)
				f.resumes(afterSilence)
				g, node, before := victim(f), f.Cluster.Nodes()[2], f.leaders()

				node.Kill()
				time.Sleep(4 * lease)
				node.Start()
				time.Sleep(4 * lease)
				require.Equal(f.t, before, f.leaders(), "a node that is down for all moves nothing")

				heal := f.Network.Refuse(g.IP, netip.MustParseAddrPort(node.Address()))
				time.Sleep(3 * lease)
				require.NotContains(f.t, f.leaders(), g.ID)
				f.resumes(lease)
				heal()
				time.Sleep(3 * lease)
				require.Contains(f.t, f.leaders(), g.ID)
			})
		})
	}
}
