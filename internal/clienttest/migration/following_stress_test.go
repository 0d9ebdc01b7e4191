//go:build stress && clients

package migration

import (
	"context"
	"flag"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/replication/migrate/migratetest"
	"github.com/iggykafka/gateway/internal/test/porttest"
	"github.com/iggykafka/gateway/internal/test/processtest"
)

var followFor = flag.Duration("follow", 3*time.Minute, "how long TestStressFollowingKafka goes on killing brokers")

const (
	// The first two topics have three replicas, and lose nothing. The third has two, and gets the unclean elections.
	orders, payments, clicks = "orders", "payments", "clicks"
	followedPartitions       = 3
	followedGroup            = "billing"
	// observationTime is how much older than it says a signal of the run may be.
	observationTime = 4 * time.Second
)

// TestStressFollowingKafka follows three brokers under load while they are killed in turn, with an
// unclean election after every nine kills and at least once. The run is never restarted. Whenever
// it reports a lag, the replica must have what the source had acknowledged by then.
func TestStressFollowingKafka(t *testing.T) {
	f := startFollowing(t)
	stopLoad := f.startLoad()
	kills, elections := 0, 0
	for deadline := time.Now().Add(*followFor); kills < len(f.nodes) || time.Now().Before(deadline); kills++ {
		node := f.nodes[kills%len(f.nodes)]
		node.kill()
		f.awaitCopy()
		node.start()
		f.awaitReplicas()
		if kills%9 == 1 {
			f.electUncleanly(elections%2 == 0)
			elections++
		}
	}
	stopLoad()
	f.awaitCopy()
	f.await("status to call everything safe", func() bool { return f.succeeds("status", "--check") })
	require.True(t, f.succeeds("verify"))
	for _, topic := range []string{orders, payments, clicks} {
		migratetest.RequireMirror(t, f.source.Side, f.target.Side, topic, followedGroup)
	}
	require.True(t, f.succeeds("finish"))
	t.Logf("%d kills, %d unclean elections, %d acknowledged records and commits, %d signals judged", kills, elections, f.acknowledged, f.judged)
}

// following is three Kafka brokers, their replica and the run.
type following struct {
	move
	nodes   []*kafkaNode
	run     *processtest.Process
	monitor string
	paused  bool
	judged  int

	mu sync.Mutex
	// owed has what the source has acknowledged and the oracle has yet to find on the replica, oldest first.
	owed         []acknowledgement
	acknowledged int
}

// acknowledgement says that a partition's log, or the group's commit there, had reached an offset at a time.
type acknowledgement struct {
	at        time.Time
	topic     string
	partition int32
	offset    int64
	commit    bool
}

func startFollowing(t *testing.T) *following {
	f := &following{move: move{t: t, same: true}, monitor: porttest.Address(t)}
	var brokers, controllers, voters []string
	for id := 1; id <= 3; id++ {
		brokers, controllers = append(brokers, porttest.Address(t)), append(controllers, porttest.Address(t))
		voters = append(voters, fmt.Sprintf("%d@%s", id, controllers[id-1]))
	}
	for i := range brokers {
		f.nodes = append(f.nodes, newKafkaNode(t, i+1, brokers[i], controllers[i], "controller.quorum.voters="+strings.Join(voters, ",")+`
replica.lag.time.max.ms=10000
leader.imbalance.check.interval.seconds=10
`))
	}
	for _, node := range f.nodes {
		node.start()
	}
	side := &migratetest.Side{Addr: strings.Join(brokers, ",")}
	f.source, f.target = &server{Side: side}, startGateway(t, "--storage.dir="+t.TempDir(), "--groups.coordinator=durable")
	side.Client = side.NewClient(t)
	side.Admin = kadm.NewClient(side.Client)
	migratetest.Await(t, "three brokers", func() bool {
		listed, err := side.Admin.ListBrokers(t.Context())
		return err == nil && len(listed) == len(brokers)
	})
	created, err := side.Admin.CreateTopics(t.Context(), followedPartitions, 3, map[string]*string{"min.insync.replicas": new("2")}, orders, payments)
	require.NoError(t, err)
	require.NoError(t, created.Error())
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = []kmsg.CreateTopicsRequestTopic{{
		Topic: clicks, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1, 2}}},
	}}
	response, err := request.RequestWith(t.Context(), side.Client)
	require.NoError(t, err)
	require.Zero(t, response.Topics[0].ErrorCode)
	f.await("the topics", f.inSync)
	side.Commit(t, followedGroup, orders, 0, 0)
	f.run = processtest.Self().Start(t, "migrate", "run", "--from", side.Addr, "--to", f.target.Addr, "--offsets", "same", "--follow", "--admin-listen", f.monitor)
	f.awaitCopy()
	return f
}

// startLoad writes up to 200 records a second to orders, commits there, and runs transactions in payments.
func (f *following) startLoad() (stop func()) {
	t := f.t
	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	repeat := func(pause time.Duration, work func(round int)) {
		clients.Go(func() {
			for round := 0; ctx.Err() == nil; round++ {
				work(round)
				time.Sleep(pause)
			}
		})
	}
	plain := f.source.NewClient(t)
	repeat(100*time.Millisecond, func(round int) {
		partition := int32(round % followedPartitions)
		records := migratetest.Numbered(orders, partition, 20*round, 20)
		if plain.ProduceSync(t.Context(), records...).FirstErr() != nil {
			return
		}
		end := records[len(records)-1].Offset + 1
		f.note(acknowledgement{time.Now(), orders, partition, end, false})
		var offsets kadm.Offsets
		if offsets.AddOffset(orders, partition, end, -1); round%5 == 0 && f.source.Admin.CommitAllOffsets(t.Context(), followedGroup, offsets) == nil {
			f.note(acknowledgement{time.Now(), orders, partition, end, true})
		}
	})
	var transactional *kgo.Client
	repeat(500*time.Millisecond, func(round int) {
		if transactional == nil {
			transactional = f.source.NewClient(t, kgo.TransactionalID(payments), kgo.TransactionTimeout(20*time.Second))
		}
		partition, commit := int32(round%followedPartitions), round%4 > 0
		records := migratetest.Numbered(payments, partition, 5*round, 5)
		if transactional.BeginTransaction() != nil || transactional.ProduceSync(t.Context(), records...).FirstErr() != nil ||
			transactional.EndTransaction(t.Context(), kgo.TransactionEndTry(commit)) != nil {
			transactional.Close() // its successor ends the transaction
			transactional = nil
		} else if commit {
			f.note(acknowledgement{time.Now(), payments, partition, records[len(records)-1].Offset + 1, false})
		}
	})
	t.Cleanup(clients.Wait)
	return func() {
		cancel()
		clients.Wait()
	}
}

func (f *following) note(a acknowledgement) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.owed, f.acknowledged = append(f.owed, a), f.acknowledged+1
}

// electUncleanly makes broker 2 the leader of clicks, although it lacks records that the replica has.
// The log then grows past its old end, unseen if the run is paused. The run must report the loss, and
// go on with the other topics.
func (f *following) electUncleanly(pause bool) {
	t, first, second := f.t, f.nodes[0], f.nodes[1]
	f.source.Produce(t, migratetest.Numbered(clicks, 0, 0, 10)...)
	second.kill()
	f.await("broker 2 to leave the ISR", func() bool { return slices.Equal(f.clicks().ISR, []int32{1}) })
	f.source.Produce(t, migratetest.Numbered(clicks, 0, 1000, 100)...)
	f.awaitCopy()
	if f.paused = pause; pause {
		f.run.Signal(syscall.SIGSTOP)
	}
	first.kill()
	second.start()
	f.await("the unclean election", func() bool {
		_, _ = f.source.Admin.ElectLeaders(t.Context(), kadm.ElectLiveReplica, kadm.TopicsSet{clicks: {0: {}}}) // it fails until broker 1 is fenced
		return f.clicks().Leader == 2
	})
	fresh := f.source.NewClient(t) // the old producer's sequence numbers are ahead of the log
	require.NoError(t, fresh.ProduceSync(t.Context(), migratetest.Numbered(clicks, 0, 2000, 150)...).FirstErr())
	fresh.Close()
	f.run.Signal(syscall.SIGCONT)
	f.paused = false
	first.start()
	f.awaitReplicas()

	f.await("the run to report the loss", func() bool { return f.signals().errors > 0 && strings.Contains(f.run.Output(), "lost records") })
	since := time.Now()
	f.await("the other topics", func() bool {
		s := f.signals()
		require.False(t, s.ready, "/readyz, while the copy has records that the source has lost")
		return s.records[orders].After(since) && s.records[payments].After(since)
	})
	require.False(t, f.succeeds("status", "--check", "--topics", clicks))
	f.target.Delete(t, clicks)
	f.awaitCopy()
	migratetest.RequireMirror(t, f.source.Side, f.target.Side, clicks)
	f.source.Client.PurgeTopicsFromProducing(clicks)
}

func (f *following) clicks() kadm.PartitionDetail {
	topics, _ := f.source.Admin.ListTopics(f.t.Context(), clicks)
	return topics[clicks].Partitions[0]
}

func (f *following) inSync() bool {
	topics, err := f.source.Admin.ListTopicsWithInternal(f.t.Context())
	inSync := err == nil && topics.Has(clicks)
	topics.EachPartition(func(p kadm.PartitionDetail) { inSync = inSync && p.Err == nil && len(p.ISR) == len(p.Replicas) })
	return inSync
}

func (f *following) awaitReplicas() { f.await("all replicas to be in sync", f.inSync) }

// awaitCopy waits until the run is ready, and says that it has everything that the source has now.
func (f *following) awaitCopy() {
	since := time.Now()
	f.await("the replica to catch up", func() bool {
		s := f.signals()
		return s.ready && s.commits.After(since) && s.records[orders].After(since) && s.records[payments].After(since) && s.records[clicks].After(since)
	})
}

// await judges the signals while it waits.
func (f *following) await(what string, done func() bool) {
	f.t.Log(time.Now().Format(time.TimeOnly), "waiting for", what)
	for deadline := time.Now().Add(migratetest.Patience); !done(); time.Sleep(500 * time.Millisecond) {
		if f.run != nil && !f.paused {
			f.judge(f.signals())
		}
		require.True(f.t, time.Now().Before(deadline), "timed out waiting for %s", what)
	}
}

func (f *following) succeeds(command string, flags ...string) bool {
	out, err := processtest.Self().Command(f.t, f.args(command, flags...)...).CombinedOutput()
	f.t.Logf("%s: %v\n%s", command, err, out)
	return err == nil
}

// followerSignals has the times as of which the run claims to have each topic's records, and the commits.
type followerSignals struct {
	ready   bool
	errors  float64
	records map[string]time.Time
	commits time.Time
}

var followerMetric = regexp.MustCompile(`(?m)^kafka_gateway_migrate_(errors|lag_seconds|commit_lag_seconds)(?:\{topic="(\w+)"\})? ([\d.e+-]+)$`)

func (f *following) signals() followerSignals {
	get := func(path string) (body string, ok bool) {
		request, err := http.NewRequestWithContext(f.t.Context(), http.MethodGet, "http://"+f.monitor+path, nil)
		require.NoError(f.t, err)
		request.Close = true
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return "", false
		}
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		return string(text), err == nil && response.StatusCode == http.StatusOK
	}
	s, at := followerSignals{records: map[string]time.Time{}}, time.Now()
	metrics, _ := get("/metrics")
	for _, match := range followerMetric.FindAllStringSubmatch(metrics, -1) {
		value, err := strconv.ParseFloat(match[3], 64)
		require.NoError(f.t, err)
		switch asOf := at.Add(-time.Duration(value * float64(time.Second))); match[1] {
		case "errors":
			s.errors = value
		case "lag_seconds":
			s.records[match[2]] = asOf
		default:
			s.commits = asOf
		}
	}
	_, s.ready = get("/readyz")
	return s
}

// judge requires the replica to have what the signals claim. Offsets and commits only rise.
func (f *following) judge(s followerSignals) {
	ends, _ := f.target.Admin.ListEndOffsets(f.t.Context(), orders, payments) // an error shows as a missing offset
	commits, _ := f.target.Admin.FetchOffsets(f.t.Context(), followedGroup)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.judged++
	f.owed = slices.DeleteFunc(f.owed, func(a acknowledgement) bool {
		has, asOf := ends[a.topic][a.partition].Offset, s.records[a.topic]
		if a.commit {
			has, asOf = commits[a.topic][a.partition].At, s.commits
		}
		if has < a.offset && asOf.After(a.at.Add(observationTime)) {
			f.t.Fatalf("the run claims everything as of %v, but the replica is at %d, and lacks %+v", asOf, has, a)
		}
		return has >= a.offset
	})
}
