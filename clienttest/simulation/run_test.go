//go:build synctests

package simulation

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/iggykafka/gateway/clienttest/internal/history"
	"github.com/iggykafka/gateway/internal/test/sim"
)

const (
	// rounds is how often a seed injects a fault, or a pair of them.
	rounds = 10
	// injected marks a fault in the log.
	injected = "inject fault"
	topic    = "history"
	// clientPause separates the rounds of each client.
	clientPause = 500 * time.Millisecond
	// clientRecovery is what the workload's clients may need once the gateways serve again: their
	// request, session and rebalance timeouts.
	clientRecovery = 40 * time.Second
	// restartWithoutProof is how long a lone gateway waits for one that stopped while Iggy was unreachable.
	restartWithoutProof = 15 * time.Second
)

// run is one seed's deployment under its workload.
type run struct {
	*sim.Deployment
	t        *testing.T
	plan     plan
	random   *rand.Rand
	log      *zap.SugaredLogger
	workload *history.Workload
	probe    *probe
	scratch  *scratchTopic
	idle     *idleProducer // nil unless planned
	// background is the work of clients that a round has started.
	background sync.WaitGroup
}

func simulate(t *testing.T, seed uint64, dir string) {
	random := rand.New(rand.NewPCG(seed, seed))
	p := newPlan(random)
	fmt.Printf("seed %d: %+v\n", seed, p)
	spec := sim.Spec{
		Mode: p.Mode, Gateways: p.Gateways, Iggy: p.Iggy, Cluster: p.Cluster,
		Seed: seed, Latency: p.Latency, Jitter: p.Jitter, Configure: p.configure, Log: os.Stdout,
	}
	if *debug {
		spec.LogLevel = zapcore.DebugLevel
	}
	r := &run{Deployment: sim.Start(t, spec), t: t, plan: p, random: random}
	r.log = r.Log.Named("simulator").Sugar()
	if p.Mode == sim.Active {
		r.Add() // it joins later
	}
	options := []kgo.Opt{
		kgo.Dialer(r.Clients.DialContext), kgo.FetchMaxWait(time.Second), kgo.RetryBackoffFn(func(int) time.Duration { return clientPause / 2 }),
	}
	if *debug {
		options = append(options, kgo.WithLogger(kgo.BasicLogger(os.Stdout, kgo.LogLevelInfo, func() string { return time.Now().UTC().Format("15:04:05.0000 ") })))
	}
	r.probe, r.scratch = newProbe(t, r.Deployment), &scratchTopic{deployment: r.Deployment}
	if p.IdleProducer {
		r.idle = startIdleProducer(t, r.Deployment)
	}
	r.workload = history.Start(t, history.Config{
		Brokers: r.Brokers(), Topic: topic, Transactions: true, Copiers: p.Copiers, Compaction: p.Compaction,
		Pause: clientPause, Options: options,
	})
	defer r.saveHistory(dir)
	verify := r.workload.Verify
	if p.Queue {
		verify = r.workload.StartQueue(t).Verify
	}
	for range rounds {
		r.round()
	}
	if r.idle != nil {
		r.idle.finish(t)
	}
	verify(t)
}

func (r *run) saveHistory(dir string) {
	if r.t.Failed() && dir != "" {
		encoded, err := json.Marshal(r.workload.History())
		require.NoError(r.t, err)
		require.NoError(r.t, os.WriteFile(filepath.Join(dir, historyFile), encoded, 0o600))
	}
}

// round injects one fault or two, heals them, and checks that everything recovers in time.
func (r *run) round() {
	lease, controller := r.plan.Lease, r.Controller()
	for ; controller == nil; controller = r.Controller() {
		r.Settle()
	}
	// All random numbers of a round come from one draw, so its timing cannot change later rounds.
	random := rand.New(rand.NewPCG(r.random.Uint64(), 0))
	upTo := func(d time.Duration) time.Duration { return time.Duration(random.Int64N(int64(d))) }
	pair, long := random.IntN(3) == 0, random.IntN(2) == 0
	time.Sleep(upTo(time.Second))

	effects := []effect{r.inject(random, controller)}
	defer func() { heal(effects) }() // also after a failure, so that everything can stop
	began := time.Now()
	r.background.Go(r.workload.StartProducers)
	if pair {
		time.Sleep(upTo(lease * 3 / 2))
		effects = append(effects, r.inject(random, controller))
		if random.IntN(2) == 0 {
			slices.Reverse(effects)
		}
	}
	switch promised := effects[0].resumes; {
	case long && !pair && promised != noPromise:
		require.NoError(r.t, r.probe.writeAll(began.Add(promised.in(lease)+probeSlack)), "the manual promises writes after %v: %v", promised.in(lease), r.Deployment)
		r.log.Infof("all partitions are writable after %v", time.Since(began))
		time.Sleep(upTo(time.Second))
	case long:
		time.Sleep(lease + upTo(2*lease))
	default:
		time.Sleep(upTo(lease / 2))
	}
	if r.idle != nil {
		r.idle.resume(r.t)
	}
	r.log.Info("heal")
	heal(effects)
	effects = nil
	r.recover(pair)
}

func heal(effects []effect) {
	for _, e := range effects {
		e.heal()
	}
}

// inject draws a fault that the deployment can have, and its target: half the time, the gateway
// that was the controller when the round began.
func (r *run) inject(random *rand.Rand, controller *sim.Gateway) effect {
	f := pick(random, slices.DeleteFunc(slices.Clone(faults), func(f fault) bool { return !f.applies(r.plan) })...)
	g := controller
	if n, other := random.Int(), random.IntN(2) == 0; other && len(r.Running()) > 0 {
		g = r.Running()[n%len(r.Running())]
	}
	at := target{run: r, Gateway: g, random: rand.New(rand.NewPCG(random.Uint64(), 0)), controller: controller}
	r.log.Infof("%s: %s (%v, controller %v)", injected, f.name, g, controller)
	return f.inject(at)
}

// recover allows the longest time that the manual states for any fault, and then the clients' own.
func (r *run) recover(pair bool) {
	healed := time.Now()
	deadline := healed.Add(slowest.in(r.plan.Lease) + probeSlack)
	if pair && r.plan.Mode == sim.Single {
		deadline = healed.Add(restartWithoutProof + probeSlack)
	}
	for ; r.restartExited() || !r.Settled(); time.Sleep(50 * time.Millisecond) {
		require.False(r.t, time.Now().After(deadline), "the gateways do not settle: %v", r.Deployment)
	}
	require.NoError(r.t, r.probe.writeAll(deadline), "%v", r.Deployment)
	writable := time.Since(healed)
	require.NoError(r.t, r.workload.ProgressWithin(r.t, clientRecovery), "%v", r.Deployment)
	r.background.Wait()
	r.log.Infof("recovered: partitions after %v, clients after %v", writable, time.Since(healed))
	if r.t.Failed() {
		r.t.FailNow()
	}
}

// restartExited acts as the supervisor of a single gateway, which exits when it loses its lease.
// No other gateway may exit with an error.
func (r *run) restartExited() (restarted bool) {
	for _, g := range r.Gateways {
		if err := g.Err(); err != nil {
			require.Equal(r.t, sim.Single, r.plan.Mode, "%v has exited: %v", g, err)
			g.Start()
			restarted = true
		}
	}
	return restarted
}
