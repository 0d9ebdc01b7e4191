//go:build synctests

package simulation

import (
	"math/rand/v2"
	"net/netip"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest/standintest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest/wiretest"
	"github.com/iggykafka/gateway/internal/test/sim"
)

// promise is a time from the manual's chapter on deployment, in eighths of iggy.lease_time.
type promise int

const (
	// noPromise means that partitions may be unavailable until the fault is healed.
	noPromise promise = -1
	atOnce    promise = 0
	crashed   promise = 2
	silent    promise = 8
	// slowest is the time for a silent controller that a silent member follows.
	slowest promise = 16
)

func (p promise) in(leaseTime time.Duration) time.Duration {
	return time.Duration(p) * leaseTime / 8
}

// fault is a kind of fault. inject must cope with any other fault that is in effect.
type fault struct {
	name    string
	applies func(plan) bool
	inject  func(target) effect
}

// effect is a fault in effect.
type effect struct {
	heal func()
	// resumes is when all partitions accept writes again, if this is the only fault.
	resumes promise
}

// target is the gateway that a fault hits.
type target struct {
	*sim.Gateway
	run        *run
	random     *rand.Rand
	controller *sim.Gateway
}

// takeover returns when the target's partitions resume elsewhere, given the time for a takeover.
func (t target) takeover(after promise) promise {
	switch mode := t.run.plan.Mode; {
	case mode == sim.Single:
		return noPromise
	case mode == sim.Standby && t.Gateway != t.controller:
		return atOnce
	}
	return after
}

func crash(t target) effect {
	t.Kill()
	if p := t.run.plan; p.Mode == sim.Standby && (p.Cluster || p.Iggy == iggytest.V010) { // nothing shows the crash
		return effect{t.Start, t.takeover(silent)}
	}
	return effect{t.Start, t.takeover(crashed)}
}

func always(plan) bool         { return true }
func active(p plan) bool       { return p.Mode == sim.Active }
func cluster(p plan) bool      { return p.Cluster }
func singleServer(p plan) bool { return !p.Cluster }

var faults = []fault{
	{"crash", always, crash},
	{"SIGTERM", always, terminate},
	{"pause", always, func(t target) effect { return effect{t.Pause(), t.takeover(silent)} }},
	{"join", active, join},
	{"link to Iggy cut", always, func(t target) effect { return effect{t.cut(sim.IggyIP), t.takeover(silent)} }},
	{"link to Iggy slow", always, func(t target) effect { return effect{t.slow(sim.IggyIP), noPromise} }},
	{"link to a gateway cut", active, func(t target) effect { return effect{t.cut(t.peer()), noPromise} }},
	{"link to a gateway slow", active, func(t target) effect { return effect{t.slow(t.peer()), noPromise} }},
	{"link to clients cut", always, func(t target) effect { return effect{t.cut(sim.ClientIP), noPromise} }},
	{"responses of Iggy lost", always, func(t target) effect { return t.loseResponses(sim.IggyIP, t.IP) }},
	{"responses to clients lost", always, func(t target) effect { return t.loseResponses(t.IP, sim.ClientIP) }},
	{"responses of a gateway lost", active, func(t target) effect { return t.loseResponses(t.peer(), t.IP) }},
	{"sends fail", singleServer, failSends},
	{"Iggy stopped", singleServer, func(t target) effect { return t.stopIggy(t.run.Iggy.Stop) }},
	{"Iggy killed", singleServer, func(t target) effect { return t.stopIggy(t.run.Iggy.Kill) }},
	{"Iggy paused", singleServer, func(t target) effect {
		t.run.Iggy.Pause()
		return effect{t.run.Iggy.Resume, noPromise}
	}},
	{"Iggy node paused", cluster, func(t target) effect { return t.node(iggytest.Node.Pause, iggytest.Node.Resume) }},
	{"Iggy node cut off", cluster, func(t target) effect { return t.node(iggytest.Node.CutOff, iggytest.Node.Rejoin) }},
	{"Iggy node killed", cluster, func(t target) effect {
		return t.node(iggytest.Node.Kill, func(n iggytest.Node) { n.Kill(); n.Start() })
	}},
	{"topic recreated", always, func(t target) effect {
		t.run.background.Go(func() { t.run.scratch.recreate(t.run.t) })
		return effect{func() {}, atOnce}
	}},
}

func terminate(t target) effect {
	t.Terminate()
	return effect{func() { t.restart(t.Gateway) }, min(t.takeover(atOnce), atOnce)}
}

// restart waits for a shutdown, and kills the gateway if another fault holds that up.
func (t target) restart(g *sim.Gateway) {
	t.awaitExit(g)
	g.Start()
}

func (t target) awaitExit(g *sim.Gateway) {
	for deadline := time.Now().Add(t.run.plan.Lease); g.Running() && time.Now().Before(deadline); {
		time.Sleep(10 * time.Millisecond)
	}
	g.Kill()
}

// join starts the spare gateway. When it leaves again, its partitions return.
func join(t target) effect {
	spare := t.run.Gateways[t.run.plan.Gateways]
	spare.Start()
	return effect{func() {
		spare.Terminate()
		t.awaitExit(spare)
	}, atOnce}
}

// peer returns the controller's address, or for the controller that of another gateway.
func (t target) peer() netip.Addr {
	if t.Gateway != t.controller {
		return t.controller.IP
	}
	n := t.run.plan.Gateways
	return t.run.Gateways[(int(t.ID)+t.random.IntN(n-1))%n].IP
}

// link applies a fault to one direction between the target and another address, or to both.
func (t target) link(other netip.Addr, apply func(from, to netip.Addr) func()) (heal func()) {
	out, in := func() {}, func() {}
	direction := pick(t.random, "to", "from", "to and from")
	t.run.log.Infof("the link is the one %s %v", direction, other)
	if direction != "from" {
		out = apply(t.IP, other)
	}
	if direction != "to" {
		in = apply(other, t.IP)
	}
	return func() { out(); in() }
}

func (t target) cut(other netip.Addr) (heal func()) { return t.link(other, t.run.Network.Cut) }

func (t target) slow(other netip.Addr) (heal func()) {
	delay := t.run.plan.Lease / pick[time.Duration](t.random, 40, 10, 3)
	return t.link(other, func(from, to netip.Addr) func() { return t.run.Network.Slow(from, to, delay) })
}

// loseResponses lets requests arrive for a moment, and then breaks their connections.
func (t target) loseResponses(server, client netip.Addr) effect {
	heal := t.run.Network.Cut(server, client)
	time.Sleep(clientPause)
	t.run.Network.Reset(server, client)
	heal()
	return effect{heal, noPromise}
}

// failSends breaks the connections of the next sends to the workload's topic, before or after Iggy stores them.
func failSends(t target) effect {
	kind := pick(t.random, standintest.CutBefore, standintest.CutAfter)
	injected := t.run.Iggy.Inject(standintest.Fault{Code: wiretest.SendMessages, Topic: topic, Kind: kind, Times: 1 + t.random.IntN(8)})
	return effect{injected.Release, noPromise}
}

func (t target) stopIggy(stop func()) effect {
	stop()
	return effect{func() { stop(); t.run.Iggy.Start() }, noPromise} // the other fault may have started it
}

func (t target) node(begin, end func(iggytest.Node)) effect {
	n := pick(t.random, t.run.Cluster.Nodes()...)
	begin(n)
	return effect{func() { end(n) }, noPromise}
}
