package history

import (
	"context"
	"fmt"
	"runtime/pprof"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Partitions is the number of partitions of the workload's topic.
const Partitions = partitions

const (
	partitions = 3
	producers  = 2 // of each kind
	consumers  = 2

	// pause follows each round of a client, and so bounds the load.
	pause = 10 * time.Millisecond
	// longPause is for clients whose rounds cost more, and separates retries.
	longPause = 100 * time.Millisecond
	// recoveryTimeout only keeps a test from hanging.
	recoveryTimeout = 2 * time.Minute
)

// Config says where and how a Workload runs.
type Config struct {
	Brokers []string
	// Topic is created by Start. The consumer group has the same name, and the names of further
	// topics and groups begin with it.
	Topic string
	// Transactions adds transactional producers, which abort some of their transactions.
	Transactions bool
	// Copiers adds groups of both protocols that copy the topic exactly once.
	Copiers bool
	// Compaction adds a writer and reader of a compacted topic. The broker must compact often.
	Compaction bool
	// Varied gives records headers, and timestamps that are out of order.
	Varied bool
	// Padding is the length of a header that compresses well. franz-go compresses a batch only if that makes it smaller.
	Padding int
	// TopicConfigs are those of Topic.
	TopicConfigs map[string]*string
	// Python is an interpreter that has confluent-kafka. It adds librdkafka's producers and copiers.
	Python string
	// Java is a command that takes a source file, with the libraries of Kafka's tools on its class path.
	// It adds Java's producers and copiers.
	Java []string
	// Pause is the shortest time between two rounds of a client. Raise it to lower the load.
	Pause time.Duration
	// Codec replaces franz-go's default compression. It cannot be one of the Options, because each new
	// client would write to the slice that the option holds.
	Codec *kgo.CompressionCodec
	// Options are added to those of every franz-go client. Raw connections use their kgo.Dialer too.
	Options []kgo.Opt
}

// Workload is a set of running clients.
type Workload struct {
	config   Config
	recorder *recorder
	ctx      context.Context // ends when the clients have to stop
	stop     context.CancelFunc
	clients  sync.WaitGroup

	input     topic
	producers int
	// uncompressed is the ID of a producer whose keys can be found in stored batches.
	uncompressed int
	// starters each start producers, and return when those have tried their first batches.
	starters []func()
	copies   []copyJob
	table    *table
}

// newWorkload creates the main topic, and starts no client.
func newWorkload(t testing.TB, config Config) *Workload {
	t.Helper()
	w := &Workload{config: config, recorder: newRecorder(config.Pause)}
	w.ctx, w.stop = context.WithCancel(context.Background())
	t.Cleanup(w.shutDown)
	w.input = w.createTopic(t, config.Topic, partitions, config.TopicConfigs)
	return w
}

// Start creates the topics and starts the clients. It returns once all have made progress.
func Start(t testing.TB, config Config) *Workload {
	t.Helper()
	w := newWorkload(t, config)

	// Topics come first, because they are slow to create under load.
	if config.Copiers {
		w.copies = []copyJob{w.newCopyJob(t, "classic"), w.newCopyJob(t, "consumer"), w.newCopyJob(t, "slow")}
	}
	if config.Java != nil {
		w.startJava(t)
	}
	if config.Compaction {
		w.table = &table{topic: w.createTopic(t, config.Topic+"-compacted", 1, compacted), recorder: w.recorder, newClient: w.newClient}
		w.run(tableName, w.table.run)
	}
	if config.Python != "" {
		w.startLibrdkafka(t)
	}
	if config.Copiers {
		w.startCopiers()
	}
	for i := range producers {
		p := w.newProducer("idempotent")
		if i == 0 {
			p.uncompressed, w.uncompressed = true, p.id
		}
		w.run(p.name, p.run)
		if config.Transactions {
			p := w.newProducer("transactional")
			w.run(p.name, p.runTransactional)
		}
	}
	for partition := range int32(partitions) {
		n := &newcomer{producer: w.newProducer("new"), brokers: config.Brokers, partition: partition, starts: make(chan func())}
		w.run(n.name, n.run)
		w.starters = append(w.starters, n.start)
		w.recorder.expect(committer(partition))
	}
	for range consumers {
		c := &consumer{topic: config.Topic, recorder: w.recorder, runs: map[int32][]Record{}}
		w.clients.Go(func() { c.run(w.ctx, w.newClient) })
	}
	w.AwaitProgress(t)
	return w
}

// run starts a client that reports progress under a name.
func (w *Workload) run(name string, client func(context.Context)) {
	w.recorder.expect(name)
	w.clients.Go(func() { client(w.ctx) })
}

// StartProducers starts producers that have their ids, but that no partition knows yet. Call it
// during a fault, once between two waits for progress. It returns when each has tried its first batch.
func (w *Workload) StartProducers() {
	var started sync.WaitGroup
	for _, start := range w.starters {
		started.Go(start)
	}
	started.Wait()
}

// AwaitProgress waits until every client has completed new work, and the group has
// committed a new offset for every partition. Call it to let clients recover from a fault.
func (w *Workload) AwaitProgress(t testing.TB) {
	t.Helper()
	if err := w.ProgressWithin(t, recoveryTimeout); err != nil {
		_ = pprof.Lookup("goroutine").WriteTo(t.Output(), 1) // shows where the clients wait
		t.Fatal(err)
	}
}

// AwaitWrites waits until every partition has acknowledged a new record. Use it while a coordinator is paused,
// which its clients take more than a minute to give up on.
func (w *Workload) AwaitWrites(t testing.TB) {
	t.Helper()
	since := w.recorder.now()
	for partition := range int32(partitions) {
		require.Eventually(t, func() bool { return w.recorder.storedSince(partition, since) }, recoveryTimeout, pause, "a write to partition %d", partition)
	}
}

// ProgressWithin is AwaitProgress for a fault that may stop the clients until it is healed.
// It returns an error after a timeout.
func (w *Workload) ProgressWithin(t testing.TB, timeout time.Duration) error {
	t.Helper()
	since, deadline := w.recorder.now(), time.Now().Add(timeout)
	w.recorder.awaited.Store(since)
	for {
		require.NoError(t, w.recorder.err())
		stalled := w.recorder.stalled(since)
		if len(stalled) == 0 {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("no recovery of: %s", strings.Join(stalled, ", "))
		}
		time.Sleep(pause)
	}
}

// Stop waits for progress, stops the clients, reads all topics and returns the history.
func (w *Workload) Stop(t testing.TB) History {
	t.Helper()
	w.AwaitProgress(t)
	w.shutDown()
	require.NoError(t, w.recorder.err())
	if w.table != nil {
		w.table.finish(t)
		if w.config.Python != "" {
			w.restoreWithLibrdkafka(t)
		}
	}
	log := w.readLog(t, w.input)
	h := w.History()
	h.Log = log
	for _, job := range w.copies {
		h.Copies = append(h.Copies, w.readCopy(t, job))
	}
	return h
}

// History returns what the clients have observed so far. It lacks the final reads, which Check needs.
func (w *Workload) History() History {
	w.recorder.mu.Lock()
	defer w.recorder.mu.Unlock()
	return w.recorder.history
}

// Verify stops the workload and fails the test if its history has an anomaly.
func (w *Workload) Verify(t testing.TB) {
	t.Helper()
	h := w.Stop(t)
	anomalies := h.Check()
	copied := 0
	for _, output := range h.Copies {
		copied += len(output.Log)
	}
	t.Logf("%d sends, %d transactions, %d commits, %d records in the log, %d copied, %d restores, %d anomalies, failures by reason: %v",
		len(h.Sends), len(h.Transactions), len(h.Commits), len(h.Log), copied, len(h.Restores), len(anomalies), countReasons(h))
	fail(t, anomalies)
}

// VerifyAfterLoss is Verify for a broker that is down, and may have lost its latest writes. It
// stops the clients before it calls restart. What is left of the topic must be as it was acknowledged.
func (w *Workload) VerifyAfterLoss(t testing.TB, restart func()) {
	t.Helper()
	w.shutDown()
	restart()
	log := w.readLog(t, w.input)
	h := w.History()
	h.Log = log
	t.Logf("%d records are left of %d sends", len(log), len(h.Sends))
	fail(t, slices.DeleteFunc(h.Check(), func(a Anomaly) bool { return a.Kind == Lost || a.Kind == PartialTransaction || a.Kind == ClientFailed }))
}

// fail fails the test if there are anomalies, and shows the first ones of each kind.
func fail(t testing.TB, anomalies []Anomaly) {
	t.Helper()
	shown := map[Kind]int{}
	for _, anomaly := range anomalies {
		if shown[anomaly.Kind]++; shown[anomaly.Kind] <= 10 {
			t.Error(anomaly)
		}
	}
}

func (w *Workload) shutDown() {
	w.stop()
	w.clients.Wait()
}

func (w *Workload) newProducer(kind string) *producer {
	id := w.producers
	w.producers++
	return &producer{
		id: id, name: fmt.Sprint(kind, " producer ", id), topic: w.config.Topic, recorder: w.recorder, newClient: w.newClient,
		varied: w.config.Varied, padding: w.config.Padding, pause: pause, flushTimeout: 5 * time.Second,
	}
}

// clientOptions make a client notice a fault soon and retry often.
func (w *Workload) clientOptions() []kgo.Opt {
	options := []kgo.Opt{
		kgo.SeedBrokers(w.config.Brokers...),
		kgo.DefaultProduceTopic(w.config.Topic),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerLinger(0),
		kgo.UnknownTopicRetries(-1),
		kgo.ProduceRequestTimeout(2 * time.Second),
		kgo.RequestTimeoutOverhead(2 * time.Second),
		kgo.AlwaysRetryEOF(),
		kgo.DialTimeout(2 * time.Second),
		kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.MetadataMaxAge(2 * time.Second), // Only Metadata tells franz-go that a standby has the coordinator's node ID.
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }),
		kgo.FetchMaxWait(200 * time.Millisecond),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
	}
	if w.config.Codec != nil {
		options = append(options, kgo.ProducerBatchCompression(*w.config.Codec))
	}
	return append(options, w.config.Options...)
}

func (w *Workload) newClient(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(w.clientOptions(), options...)...)
	if err != nil {
		panic(fmt.Sprintf("history: invalid client options: %v", err))
	}
	return client
}

// decode returns a value that nobody sent if the record is malformed.
func decode(r *kgo.Record) Record {
	var v Value
	if _, err := fmt.Sscanf(string(r.Value), "%d/%d", &v.Producer, &v.Sequence); err != nil {
		v = Value{Producer: -1}
	}
	return Record{Value: v, Position: Position{Partition: r.Partition, Offset: r.Offset}}
}

// rest pauses a client, and reports whether it should go on.
func (r *recorder) rest(ctx context.Context, d time.Duration) bool {
	time.Sleep(max(d, r.pause))
	for r.idle.Load() {
		time.Sleep(pause)
	}
	return ctx.Err() == nil
}

// closeWhenDone closes a client when ctx ends, which fails its requests in flight. stop cancels
// that, or waits for it, because two calls of Close must not overlap.
func closeWhenDone(ctx context.Context, closeClient func()) (stop func()) {
	closed := make(chan struct{})
	cancel := context.AfterFunc(ctx, func() {
		defer close(closed)
		closeClient()
	})
	return func() {
		if !cancel() {
			<-closed
		}
	}
}
