//go:build synctests

package deploymenttest

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/internal/storage/format"
	"github.com/iggykafka/gateway/internal/test/sim"
)

// slowness delays some requests to Iggy by a time, until heal is called.
type slowness func(c *cluster, delay time.Duration) (heal func())

func slowWrites(c *cluster, delay time.Duration) (heal func()) {
	c.Iggy.SetWriteTime(delay)
	return func() { c.Iggy.SetWriteTime(0) }
}

func slowResponses(c *cluster, delay time.Duration) (heal func()) {
	var heals []func()
	for _, n := range c.all() {
		heals = append(heals, c.Network.Slow(sim.IggyIP, n.IP, delay))
	}
	return func() {
		for _, h := range heals {
			h()
		}
	}
}

// deploy starts one gateway, one with a standby, or three active ones. The topics "t" and
// "u" have a partition for each.
func (c *cluster) deploy(mode sim.Mode) (controller *node, partitions []backend.Partition) {
	controller = c.add()
	for range map[sim.Mode]int{sim.Standby: 1, sim.Active: 2}[mode] {
		c.prepare().Start()
	}
	c.Settle()
	controller.create("u", 3)
	return controller, controller.create("t", 3)
}

// inMode has only the permanent connections. Opening another costs a request a few round trips, once.
func inMode(mode sim.Mode) option {
	return func(s *sim.Spec) {
		s.Mode = mode
		configure(func(c *app.Config) { c.Iggy.Connections = driver.Connections{Send: 4, Poll: 4, Admin: 2} })(s)
	}
}

// spareConnections keeps a request from waiting for a connection while the journal, the clock, the three partitions of
// a transaction and those of a consumer are polled at once.
var spareConnections = configure(func(c *app.Config) { c.Iggy.Connections.Poll = 10 })

// openPollConnections makes the leaders of partitions open all their connections for polls, by searching concurrently.
// Iggy must be slow enough for the searches to overlap.
func (c *cluster) openPollConnections(partitions []backend.Partition) {
	for _, p := range partitions {
		leader := c.leaderOf(p)
		all := leader.Config.Iggy.Connections.Poll
		c.Await("all connections for polls", func() bool {
			var searches sync.WaitGroup
			for range 2 * all {
				searches.Go(func() {
					_, err := leader.store().FindTime(c.t.Context(), p, 1)
					assert.NoError(c.t, err)
				})
			}
			searches.Wait()
			return leader.metric("iggy_connections", "poll") >= float64(all)
		})
	}
}

// leaderOf returns the gateway that serves a partition.
func (c *cluster) leaderOf(p backend.Partition) *node {
	gateways, several := backend.As[backend.Gateways](c.Controller().Backend())
	if !several {
		return c.all()[c.Controller().ID-1]
	}
	return c.all()[gateways.Leader(p).ID-1]
}

// idleConsumer joins a group, and counts how often it then loses its partitions.
func (c *cluster) idleConsumer() (losses *atomic.Int32) {
	losses, assigned := new(atomic.Int32), make(chan struct{}, 1)
	lose := func(context.Context, *kgo.Client, map[string][]int32) { losses.Add(1) }
	client := c.Client(kgo.ConsumerGroup("idle"), kgo.ConsumeTopics("t"), kgo.SessionTimeout(6*time.Second), kgo.HeartbeatInterval(time.Second),
		kgo.DisableAutoCommit(), kgo.OnPartitionsLost(lose), kgo.OnPartitionsRevoked(lose),
		kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) {
			select {
			case assigned <- struct{}{}:
			default:
			}
		}))
	c.t.Cleanup(client.Close)
	receive(c.t, assigned)
	return losses
}

// keepTransacting writes one transaction after the other to "u", and counts them, until stop is called.
func (c *cluster) keepTransacting() (committed *atomic.Int32, stop func()) {
	client := c.Client(kgo.TransactionalID("busy"), kgo.TransactionTimeout(2*time.Minute), kgo.ProduceRequestTimeout(30*time.Second),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	var running sync.WaitGroup
	var stopped atomic.Bool
	committed = new(atomic.Int32)
	running.Go(func() {
		defer client.Close()
		for ctx := context.Background(); !stopped.Load(); time.Sleep(time.Second) {
			records := []*kgo.Record{{Topic: "u", Partition: 0}, {Topic: "u", Partition: 1}, {Topic: "u", Partition: 2}}
			if !assert.NoError(c.t, client.BeginTransaction()) || !assert.NoError(c.t, client.ProduceSync(ctx, records...).FirstErr()) ||
				!assert.NoError(c.t, client.EndTransaction(ctx, kgo.TryCommit)) {
				return
			}
			committed.Add(1)
		}
	})
	stop = func() {
		stopped.Store(true)
		running.Wait()
	}
	c.t.Cleanup(stop)
	return committed, stop
}

// trips counts the round trips to Iggy that requests take.
type trips struct {
	// After a second without a write, a Produce first polls the log end offset.
	idleProduce int
	produce     int // right after another
	commit      int
}

// roundTrips sends requests at varying moments, and requires that none is refused. It returns the
// most delays that each kind has taken.
func (c *cluster) roundTrips(controller *node, partitions []backend.Partition, delay time.Duration, rounds int) (most trips) {
	c.t.Helper()
	timed := func(n *node, request kmsg.Request) int {
		c.t.Helper()
		began := time.Now()
		require.Empty(c.t, codes(reflect.ValueOf(ask[kmsg.Response](n, request)).Elem()), "%T", request)
		return int((time.Since(began) + delay*2/3) / delay) // a topic lookup adds up to a fifth of a second
	}
	for round := range rounds {
		time.Sleep(time.Second + time.Duration(round)*170*time.Millisecond)
		p := partitions[round%len(partitions)]
		produce := func() int {
			return timed(c.leaderOf(p), produceRequest("t", p.Index, by(-1, -1, "a").From(-1, -1, -1)))
		}
		most.idleProduce = max(most.idleProduce, produce())
		most.produce = max(most.produce, produce())
		most.commit = max(most.commit, timed(controller, &kmsg.OffsetCommitRequest{Version: 7, Group: "g", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
			{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: int64(round)}}},
		}}))
		timed(controller, &kmsg.OffsetFetchRequest{Version: 7, Group: "g"})
		require.Equal(c.t, controller.Gateway, c.Controller())
	}
	return most
}

// eachSlowness runs a test for each kind of slow storage, on Iggy 0.8 and 0.9.
func eachSlowness(t *testing.T, mode sim.Mode, test func(*testing.T, *cluster, slowness, time.Duration), options ...option) {
	for name, slow := range map[string]struct {
		apply slowness
		delay time.Duration
	}{
		"writes of 1.3 s": {slowWrites, 1300 * time.Millisecond}, "writes of 2 s": {slowWrites, 2 * time.Second}, "responses of 1 s": {slowResponses, time.Second},
	} {
		for _, version := range []iggytest.Version{iggytest.V08, iggytest.ClusterVersion()} {
			t.Run(fmt.Sprintf("%s/%s/%s", name, mode, version), func(t *testing.T) {
				simulate(t, func(t *testing.T, c *cluster) { test(t, c, slow.apply, slow.delay) }, append([]option{inMode(mode), on(version)}, options...)...)
			})
		}
	}
}

func TestServiceSlowsInProportion(t *testing.T) {
	for _, mode := range []sim.Mode{sim.Single, sim.Standby, sim.Active} {
		eachSlowness(t, mode, func(t *testing.T, c *cluster, slow slowness, delay time.Duration) {
			slowsInProportion(t, c, mode, slow, delay)
		}, durable, spareConnections)
	}
}

func compactEarly(s *sim.Spec) {
	s.Modules = append(s.Modules, fx.Decorate(func(o iggy.Options) iggy.Options {
		o.JournalFloorRecords = 1
		return o
	}))
}

func TestCommitsContinueWhileTheJournalIsCompacted(t *testing.T) {
	eachSlowness(t, sim.Single, func(t *testing.T, c *cluster, slow slowness, delay time.Duration) {
		commitDuringCompaction(t, c, sim.Single, slow, delay)
	}, compactEarly)
	for _, version := range []iggytest.Version{iggytest.V08, iggytest.ClusterVersion()} {
		t.Run("active/"+string(version), func(t *testing.T) {
			simulate(t, func(t *testing.T, c *cluster) { commitDuringCompaction(t, c, sim.Active, slowResponses, time.Second) },
				compactEarly, inMode(sim.Active), on(version))
		})
	}
}

func commitDuringCompaction(t *testing.T, c *cluster, mode sim.Mode, slow slowness, delay time.Duration) {
	controller, partitions := c.deploy(mode)
	store, native := controller.store(), controller.native()
	defer slow(c, delay)()
	time.Sleep(2 * lease) // it adapts within three renewals
	var writers sync.WaitGroup
	var compacted atomic.Bool
	for writer := range 100 {
		writers.Go(func() {
			for !compacted.Load() {
				time.Sleep(time.Duration(writer) * 23 * time.Millisecond)
				assert.NoError(t, store.CommitOffsets(t.Context(), "g", []backend.Commit{{Partition: partitions[0]}}))
				assert.NoError(t, set(t, store, "key", fmt.Sprint(writer)), "a member's commit")
			}
		})
	}
	for ; !compacted.Load(); time.Sleep(time.Second) {
		topics, err := native.Topics(t.Context(), internalStream)
		assert.NoError(t, err)
		compacted.Store(t.Failed() || !slices.ContainsFunc(topics, func(t driver.TopicInfo) bool { return t.Name == journalTopic }))
	}
	writers.Wait()
	time.Sleep(2 * lease) // the members read the new generation
	for _, n := range c.all() {
		require.NotContains(t, n.Warnings(), "lost its")
	}
}

func slowsInProportion(t *testing.T, c *cluster, mode sim.Mode, slow slowness, delay time.Duration) {
	const short = 20 * time.Millisecond // enough to count round trips
	controller, partitions := c.deploy(mode)
	losses := c.idleConsumer()
	c.roundTrips(controller, partitions, short, 6) // a partition's first writes need commits
	heal := slowResponses(c, short)
	c.openPollConnections(partitions)
	heal()
	heal = slow(c, short)
	fast := c.roundTrips(controller, partitions, short, 3)
	began := time.Now()
	require.NoError(t, controller.set("key", "value"))
	fast.commit = int(time.Since(began) / short)
	heal()
	committed, stop := c.keepTransacting()
	c.Await("a transaction", func() bool { return committed.Load() > 0 })

	heal = slow(c, delay)
	defer heal()
	before := committed.Load()
	time.Sleep(7 * time.Second) // it adapts within two writes of the journal
	slowed := c.roundTrips(controller, partitions, delay, 9)
	t.Logf("round trips: %+v when fast, %+v when slow; %d transactions", fast, slowed, committed.Load()-before)
	// A fast Iggy's statistics can save an idle Produce its poll. A slow one's are too old for that.
	require.LessOrEqual(t, slowed.idleProduce, max(2*fast.idleProduce, 1+2*fast.produce))
	require.LessOrEqual(t, slowed.produce, 2*fast.produce)
	require.LessOrEqual(t, slowed.commit, 2*fast.commit)
	stop()
	require.Greater(t, committed.Load(), before+1)
	require.Zero(t, losses.Load())
	for _, n := range c.all() {
		require.NotContains(t, n.Warnings(), "lease")
	}
	require.Contains(t, controller.Warnings(), "Iggy's storage is slow")
	require.GreaterOrEqual(t, controller.metric("iggy_slow_write_seconds"), delay.Seconds())
}

func TestFailoverTimeReturnsAfterSlowWrites(t *testing.T) {
	for _, mode := range []sim.Mode{sim.Standby, sim.Active} {
		t.Run(string(mode), func(t *testing.T) {
			simulate(t, func(t *testing.T, c *cluster) {
				controller, _ := c.deploy(mode)
				heal := slowWrites(c, 2*time.Second)
				time.Sleep(lease)
				heal()
				time.Sleep(2*time.Second + lease/2 + time.Second) // the last slow write, and what the manual says
				controller.Kill()
				c.AwaitWithin(3*time.Second, "the successor", func() bool { return c.Controller() != nil })
			}, inMode(mode))
		})
	}
}

// The others take the controller for dead, while it uses a long grace.
func TestTakeoverWaitsForALongGrace(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		a, b, _, _ := c.pair()
		heal := slowWrites(c, 2*time.Second)
		time.Sleep(lease)
		former := a.store()
		c.fail(b, "", sim.ErrRefused)
		c.cut(a, sim.IggyIP)
		heal()
		c.Await("the successor", func() bool { return b.membership().Controller == b.ID })
		require.False(t, mayAct(former))
	})
}

func TestSlowStartAndTakeover(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		defer slowWrites(c, 2*time.Second)()
		a, b := c.add(), c.add()
		partitions := a.create("t", 2)
		member := b.store()
		a.Kill()
		c.controllerIs(b)
		c.Await("its partitions", func() bool { return isBalanced(partitions, b) })
		for _, p := range partitions {
			b.insist(p, by(1, 0, "a"))
		}
		require.True(t, hasLease(member))
	})
}

// The member that does not take over gets no lease during the long grace, and the successor's first writes.
func TestMembersOutlastASlowTakeover(t *testing.T) {
	for name, test := range map[string]struct {
		slow    slowness
		delay   time.Duration
		version iggytest.Version
		acls    bool // the members also have to keep reading the journal
	}{
		"writes": {slowWrites, 2 * time.Second, iggytest.ClusterVersion(), true}, "responses": {slowResponses, time.Second, iggytest.ClusterVersion(), true},
		"responses of 0.8": {slowResponses, time.Second, iggytest.V08, false},
	} {
		phases := map[string]time.Duration{name + "/early": 0, name + "/midway": 700 * time.Millisecond, name + "/late": 1400 * time.Millisecond}
		simulateEach(t, phases, func(t *testing.T, c *cluster, phase time.Duration) {
			controller, _ := c.deploy(sim.Active)
			second, third := c.all()[1].store(), c.all()[2].store()
			if test.acls {
				require.NoError(t, controller.store().ChangeEntries(t.Context(), format.KindACL, map[string][]byte{"name": []byte("{}")}))
			}
			defer test.slow(c, test.delay)()
			time.Sleep(lease + phase)
			controller.Kill()
			c.Await("the successor", func() bool { return c.Controller() != nil })
			time.Sleep(lease)
			require.True(t, hasLease(second))
			require.True(t, hasLease(third))
		}, inMode(sim.Active), on(test.version))
	}
}

// reset refuses all connections between the gateways for a time.
func (c *cluster) reset(length time.Duration) {
	heal := c.fail(nil, "", sim.ErrRefused)
	for _, a := range c.all() {
		for _, b := range c.all() {
			c.Network.Reset(a.IP, b.IP)
		}
	}
	time.Sleep(length)
	heal()
}

func TestShortResetRevokesNobody(t *testing.T) {
	for name, test := range map[string]struct {
		server  option
		longest time.Duration
	}{
		"0.8": {on(iggytest.V08), 5 * time.Second}, "0.9": {on(iggytest.V09), 5 * time.Second}, "0.10": {on(iggytest.V010), 5 * time.Second},
		"without a list of clients": {func(s *sim.Spec) { s.Cluster = true }, time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, c *cluster) {
				controller, partitions := c.deploy(sim.Active)
				leaders := controller.leaders(partitions)
				for _, length := range []time.Duration{time.Second, time.Second, time.Second, test.longest} {
					time.Sleep(2100 * time.Millisecond)
					c.reset(length)
				}
				time.Sleep(lease)
				require.Equal(t, leaders, controller.leaders(partitions))
				for _, n := range c.all() {
					require.NotContains(t, n.Warnings(), "its lease")
				}
			}, test.server)
		})
	}
}
