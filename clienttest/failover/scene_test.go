package failover

import (
	"slices"
	"testing"
	"time"

	"github.com/iggykafka/gateway/clienttest/internal/history"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

// scene is two gateways on Iggy, or one on the embedded store, under the workload of the history checker.
type scene struct {
	pair
	embedded *process  // replaces the pair
	links    [2]*proxy // between each gateway and a single server
	workload *history.Workload
}

// fault injects a fault and heals it again.
type fault struct {
	name   string
	inject func(*scene)
}

// startLinked starts gateways that reach a single server through proxies. They log in with a
// token, because a real server that hashes passwords can stall for longer than the lease.
func startLinked(t *testing.T, server iggytest.Server, lease time.Duration) *scene {
	s := &scene{links: [2]*proxy{newProxy(t, server.Address()), newProxy(t, server.Address())}}
	s.pair = startPair(t, [2]string{s.links[0].addr(), s.links[1].addr()}, lease,
		"--iggy.connect_timeout=30s", "--iggy.token", iggytest.Token(t, server))
	return s
}

// startScene is startLinked with the workload.
func startScene(t *testing.T, server iggytest.Server, lease time.Duration) *scene {
	s := startLinked(t, server, lease)
	s.work(s.brokers())
	return s
}

func (s *scene) work(brokers []string) {
	s.workload = history.Start(s.t, history.Config{Brokers: brokers, Topic: "history", Transactions: true})
}

// run injects a fault and waits for a full recovery. It returns how long clients stood still.
func (s *scene) run(f fault) history.Stalls {
	s.t.Helper()
	s.workload.TakeStalls()
	f.inject(s)
	if s.embedded == nil {
		s.roles()
	}
	s.workload.AwaitProgress(s.t)
	return s.workload.TakeStalls()
}

func (s *scene) link(p *process) *proxy { return s.links[slices.Index(s.gateways[:], p)] }

// Faults of the active gateway.
var (
	terminateGateway = fault{"gateway: SIGTERM", func(s *scene) {
		active, _ := s.roles()
		active.Terminate()
		s.workload.AwaitProgress(s.t)
		active.Start()
	}}
	killGateway = fault{"gateway: kill -9", func(s *scene) {
		active, _ := s.roles()
		active.Kill()
		s.workload.AwaitProgress(s.t)
		active.Start()
	}}
	// The former owner resumes while clients are moving over.
	pauseGateway = fault{"gateway: SIGSTOP", func(s *scene) {
		active, standby := s.roles()
		active.pause()
		standby.awaitActive()
		active.resume()
	}}
	// What the former owner sent arrives after its successor has written.
	isolateGateway = fault{"gateway: cut off from Iggy", func(s *scene) {
		active, standby := s.roles()
		s.link(active).hold("")
		standby.awaitActive()
		s.workload.AwaitProgress(s.t)
		s.link(active).deliver()
	}}
	cutGateway = fault{"gateway: connections cut", func(s *scene) {
		active, _ := s.roles()
		s.link(active).cut()
	}}
)
