//go:build stress && clients && linux

package failover

import (
	"maps"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/test/machinetest"
	"github.com/iggykafka/gateway/internal/test/processtest"
)

// TestStressThreeMachines runs the setup of docs/tasks/cluster.md under random faults, for KAFKA_GATEWAY_TEST_MINUTES (default 60).
func TestStressThreeMachines(t *testing.T) {
	programs := machinetest.FindPrograms(t)
	streams := append(javaWith(t, "kafka-streams", "pom-streams.xml", "WordCount.java"), "../cli/ExactlyOnceCount.java")
	machinetest.Run(t, machinetest.Subnet, func(n *machinetest.Network) {
		m := machines{site: site{machinetest.StartCluster(n, programs), t}, random: rand.New(rand.NewPCG(setting(t, "KAFKA_GATEWAY_TEST_SEED", 1), 0))}
		m.load = m.startLoad(streams)
		end := time.Now().Add(time.Duration(setting(t, "KAFKA_GATEWAY_TEST_MINUTES", 60)) * time.Minute) // #nosec G115 -- a small number
		injected := map[string]int{}
		for time.Now().Before(end) {
			names := slices.Sorted(maps.Keys(machineFaults))
			for _, i := range m.random.Perm(len(names)) {
				if time.Now().Before(end) {
					m.inject(names[i])
					injected[names[i]]++
				}
			}
		}
		t.Logf("faults: %v", injected)
		m.load.verify()
	})
}

// machines is a cluster under load.
type machines struct {
	site
	load   *load
	random *rand.Rand
}

// machineFaults hit the first of three hosts, unless they need more or a certain role. Each ends with all programs started.
var machineFaults = map[string]func(m machines, h []*machinetest.Host){
	"node: kill -9":    func(m machines, h []*machinetest.Host) { m.without(h[0].Iggy.Kill, h[0].Iggy.Start) },
	"node: SIGTERM":    func(m machines, h []*machinetest.Host) { m.without(h[0].Iggy.Terminate, h[0].Iggy.Start) },
	"node: SIGSTOP":    func(m machines, h []*machinetest.Host) { m.freeze(h[0].Iggy) },
	"gateway: kill -9": func(m machines, h []*machinetest.Host) { m.without(h[0].Gateway.Kill, h[0].Gateway.Start) },
	"gateway: SIGTERM": func(m machines, h []*machinetest.Host) { m.without(h[0].Gateway.Terminate, h[0].Gateway.Start) },
	"gateway: SIGSTOP": func(m machines, h []*machinetest.Host) { m.freeze(h[0].Gateway) },

	"link: a machine is unplugged": func(m machines, h []*machinetest.Host) { m.without(h[0].Unplug, h[0].Plug) },
	"link: cut between two followers": func(m machines, h []*machinetest.Host) {
		_, followers := m.byRole(h)
		followers[0].Isolate()
		m.without(followers[1].Isolate, followers[1].Plug)
		followers[0].Plug()
	},
	// The follower then refuses all clients, but stays the primary of its partitions. The manual's remedy is to stop either node.
	"link: cut between the metadata leader and a follower": func(m machines, h []*machinetest.Host) {
		leader, followers := m.byRole(h)
		ends := []*machinetest.Host{leader, followers[0]}
		stopped := ends[m.random.IntN(len(ends))]
		leader.Isolate()
		followers[0].Isolate()
		m.rest(10*time.Second, time.Minute)
		m.t.Logf("stopping the node on %s", stopped.Name)
		m.without(stopped.Iggy.Terminate, leader.Plug)
		followers[0].Plug()
		stopped.Iggy.Start()
	},

	"machine: power failure": func(m machines, h []*machinetest.Host) { m.without(h[0].PowerOff, h[0].PowerOn) },
	"machine: new disk, and a power failure while it fills": func(m machines, h []*machinetest.Host) {
		h[0].PowerOff()
		m.without(h[0].ReplaceDisk, h[0].PowerOn)
		m.rest(3*time.Second, 15*time.Second)
		h[0].PowerOff()
		h[0].PowerOn()
	},
	"two nodes: one is down, and another restarts": func(m machines, h []*machinetest.Host) {
		h[0].Iggy.Kill()
		m.load.awaitProgress()
		h[1].Iggy.Kill()
		m.without(h[1].Iggy.Start, h[0].Iggy.Start)
	},
	"all machines: power failure": func(_ machines, h []*machinetest.Host) {
		for _, step := range []func(*machinetest.Host){(*machinetest.Host).Unplug, (*machinetest.Host).PowerOff, (*machinetest.Host).PowerOn} {
			for _, host := range h {
				step(host)
			}
		}
	},
}

// inject returns when all nodes have caught up, and all clients have made progress.
func (m machines) inject(name string) {
	hosts := slices.Clone(m.Hosts)
	m.random.Shuffle(len(hosts), func(i, j int) { hosts[i], hosts[j] = hosts[j], hosts[i] })
	m.t.Logf("%s %s, on %s", time.Now().Format(time.TimeOnly), name, hosts[0].Name)
	machineFaults[name](m, hosts)
	m.AwaitCaughtUp()
	m.load.awaitProgress()
	for _, h := range hosts {
		require.True(m.t, h.Iggy.Running(), "Iggy has exited on %s", h.Name)
		require.True(m.t, h.Gateway.Running(), "the gateway has exited on %s", h.Name)
	}
	m.rest(0, 10*time.Second)
}

// without requires all clients to make progress between a fault and its end.
func (m machines) without(breaks, heals func()) {
	began := time.Now()
	breaks()
	m.load.awaitProgress()
	m.t.Logf("all clients have made progress after %v", time.Since(began).Round(time.Second))
	heals()
}

// byRole keeps the order of the hosts.
func (m machines) byRole(hosts []*machinetest.Host) (leader *machinetest.Host, followers []*machinetest.Host) {
	leader = m.MetadataLeader()
	m.t.Logf("%s leads the metadata", leader.Name)
	return leader, slices.DeleteFunc(slices.Clone(hosts), func(h *machinetest.Host) bool { return h == leader })
}

func (m machines) freeze(p *processtest.Process) {
	m.without(func() { p.Signal(syscall.SIGSTOP) }, func() { p.Signal(syscall.SIGCONT) })
}

func (m machines) rest(least, most time.Duration) {
	time.Sleep(least + time.Duration(m.random.Int64N(int64(most-least))))
}
