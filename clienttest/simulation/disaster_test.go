//go:build synctests

package simulation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap/zapcore"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/clienttest/internal/history"
	"github.com/iggykafka/gateway/internal/feature/migrate"
	"github.com/iggykafka/gateway/internal/test/sim"
	"github.com/iggykafka/gateway/internal/test/simnet"
)

var replicatorIP = netip.MustParseAddr("10.0.3.1")

// replication is two gateways, and a service that runs migrate between them.
type replication struct {
	*sim.Deployment
	t               *testing.T
	source, replica *sim.Gateway
	current         atomic.Pointer[replicator]
	last            *migrate.Summary // of the run that ended last
}

// replicator is one process of the service.
type replicator struct {
	*simnet.Process
	migrate.Progress
	stop context.CancelFunc
}

// TestDisaster replicates a gateway through faults, kills it for good, and promotes the replica.
func TestDisaster(t *testing.T) {
	for seed := *first; seed < *first+*seeds; seed++ {
		t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) { sim.Run(t, func(t *testing.T) { disaster(t, seed) }) })
	}
}

func disaster(t *testing.T, seed uint64) {
	random := rand.New(rand.NewPCG(seed, 2))
	d := sim.New(t, sim.Spec{Embedded: true, Seed: seed, Latency: time.Millisecond, Jitter: 10 * time.Millisecond, LogLevel: zapcore.WarnLevel, Configure: func(c *app.Config) {
		c.Groups.Coordinator, c.Storage.Sync = "durable", seed%2 == 1
	}})
	r := &replication{Deployment: d, t: t, source: d.Add(), replica: d.Add()}
	r.start(r.source)
	r.start(r.replica)
	workload := history.Start(t, history.Config{
		Brokers: []string{r.source.Address()}, Topic: topic, Transactions: true, Copiers: true, Varied: true, Pause: clientPause,
		Options: []kgo.Opt{kgo.Dialer(d.Clients.DialContext), kgo.FetchMaxWait(time.Second)},
	})
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		r.serve()
	}()
	t.Cleanup(func() { <-ended })
	for _, fault := range random.Perm(5) {
		time.Sleep(time.Duration(random.Int64N(int64(3 * time.Second))))
		r.inject(fault, random)
		workload.AwaitProgress(t)
	}
	healed := time.Now()
	r.Await("the replica to catch up", func() bool {
		workload.AwaitProgress(t) // which ends the slow copier's transaction
		lag := r.current.Load().Lag.Load()
		return lag.Ready() == nil && lag.Commits.After(healed)
	})

	// Until the disaster, note what the source has at each time.
	source, had := r.admin(r.source), map[time.Time]kadm.ListedOffsets{}
	for round := range 10 + random.IntN(10) {
		if round%5 == 0 {
			workload.AwaitProgress(t)
		}
		ends, err := source.ListEndOffsets(t.Context())
		require.NoError(t, err)
		had[time.Now()] = ends
		time.Sleep(time.Duration(random.Int64N(int64(time.Second))))
	}
	r.source.Kill()
	lostAt := time.Now()
	time.Sleep(5 * time.Second)

	promotion := r.promote()
	<-ended
	// The run also names the transactions that happened to be open at its last poll of the source.
	findings := slices.DeleteFunc(r.last.Findings, func(f migrate.Finding) bool { return strings.HasPrefix(f.Message, "a transaction is open") })
	require.Len(t, findings, 1)
	require.Contains(t, findings[0].Message, "it ends, because finish or promote was started")
	ends, err := r.admin(r.replica).ListEndOffsets(t.Context())
	require.NoError(t, err)
	require.Len(t, promotion.Topics, 4)
	for _, promoted := range promotion.Topics {
		require.WithinDuration(t, lostAt, promoted.Complete, 30*time.Second, promoted.Name)
		for at, before := range had {
			for partition, end := range before[promoted.Name] {
				require.True(t, at.After(promoted.Complete) || ends[promoted.Name][partition].Offset >= end.Offset, "%s lacks records of %v", promoted.Name, at)
			}
		}
	}
	workload.VerifyReplica(t, []string{r.replica.Address()})
}

func (r *replication) start(g *sim.Gateway) {
	g.Start()
	r.Await(g.String(), func() bool { return g.Backend() != nil })
}

func (r *replication) admin(g *sim.Gateway) *kadm.Client {
	client := r.Client(kgo.SeedBrokers(g.Address()))
	r.t.Cleanup(client.Close)
	return kadm.NewClient(client)
}

// serve restarts the run until it ends without an error, as the systemd unit does.
func (r *replication) serve() {
	for ; r.t.Context().Err() == nil; time.Sleep(time.Second) {
		ctx, stop := context.WithCancel(r.t.Context())
		p := &replicator{Process: r.Network.Process(replicatorIP), stop: stop}
		r.current.Store(p)
		source, target := r.Client(kgo.Dialer(p.DialContext), kgo.SeedBrokers(r.source.Address())), r.Client(kgo.Dialer(p.DialContext), kgo.SeedBrokers(r.replica.Address()))
		m, err := migrate.New(source, target, migrate.Options{Offsets: migrate.Same})
		if err == nil {
			r.last, err = m.Run(ctx, migrate.RunOptions{Follow: true, Progress: &p.Progress})
			m.Close()
		}
		source.Close()
		target.Close()
		killed := ctx.Err() != nil
		if stop(); err == nil && !killed {
			return
		}
		r.Log.Sugar().Warn("the run has ended: ", err)
	}
}

func (r *replication) inject(fault int, random *rand.Rand) {
	outage := time.Duration(random.Int64N(int64(10 * time.Second)))
	switch before := r.current.Load(); fault {
	case 0:
		before.Kill()
		before.stop()
	case 1:
		r.replica.PowerOff(random, 50)
		time.Sleep(outage)
		r.start(r.replica)
	case 2, 3:
		g := r.Gateways[fault-2]
		g.Kill()
		time.Sleep(outage)
		r.start(g)
	case 4:
		heal := r.Network.Cut(pick(random, r.source, r.replica).IP, replicatorIP)
		time.Sleep(outage)
		heal()
	}
}

func (r *replication) promote() *migrate.Promotion {
	client := r.Client(kgo.SeedBrokers(r.replica.Address()))
	defer client.Close()
	m, err := migrate.New(nil, client, migrate.Options{Timeout: time.Minute})
	require.NoError(r.t, err)
	defer m.Close()
	promotion, err := m.Promote(r.t.Context())
	require.NoError(r.t, err)
	require.Empty(r.t, promotion.Findings)
	return promotion
}
