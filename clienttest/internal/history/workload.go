package history

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	partitions = 3
	producers  = 2 // of each kind
	consumers  = 2

	// pause follows each round of a client, and so bounds the load.
	pause = 10 * time.Millisecond
	// recoveryTimeout only keeps a test from hanging.
	recoveryTimeout = 2 * time.Minute
)

// Config says where and how a Workload runs.
type Config struct {
	Brokers []string
	// Topic is created by Start. The consumer group has the same name.
	Topic string
	// Transactions adds transactional producers, which abort some of their transactions.
	Transactions bool
	// Options are added to those of every client.
	Options []kgo.Opt
}

// Workload is a set of running clients.
type Workload struct {
	config    Config
	recorder  *recorder
	producers int
	stop      context.CancelFunc
	clients   sync.WaitGroup
}

// Start creates the topic and starts the clients. It returns once all have made progress.
func Start(t testing.TB, config Config) *Workload {
	t.Helper()
	ctx, stop := context.WithCancel(context.Background())
	w := &Workload{config: config, recorder: newRecorder(), stop: stop}
	t.Cleanup(w.shutDown)

	client := w.newClient()
	defer client.Close()
	_, err := kadm.NewClient(client).CreateTopic(ctx, partitions, -1, nil, config.Topic)
	require.NoError(t, err)

	for range producers {
		p := w.newProducer()
		w.clients.Go(func() { p.runIdempotent(ctx) })
		if config.Transactions {
			p := w.newProducer()
			w.clients.Go(func() { p.runTransactional(ctx) })
		}
	}
	for range consumers {
		c := &consumer{topic: config.Topic, recorder: w.recorder, runs: map[int32][]Record{}}
		w.clients.Go(func() { c.run(ctx, w.newClient) })
	}
	w.AwaitProgress(t)
	return w
}

// AwaitProgress waits until every producer has stored a new record and the group has
// committed a new offset for every partition. Call it to let clients recover from a fault.
func (w *Workload) AwaitProgress(t testing.TB) {
	t.Helper()
	require.NoError(t, w.ProgressWithin(t, recoveryTimeout))
}

// ProgressWithin is AwaitProgress for a fault that may stop the clients until it is healed.
// It returns an error after a timeout.
func (w *Workload) ProgressWithin(t testing.TB, timeout time.Duration) error {
	t.Helper()
	since, deadline := w.recorder.now(), time.Now().Add(timeout)
	for {
		require.NoError(t, w.recorder.err())
		producing, committing := w.recorder.progress(since)
		if producing == w.producers && committing == partitions {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("no recovery: %d of %d producers store records, and %d of %d partitions get commits",
				producing, w.producers, committing, partitions)
		}
		time.Sleep(pause)
	}
}

// Stop waits for progress, stops the clients, reads the whole topic and returns the history.
func (w *Workload) Stop(t testing.TB) History {
	t.Helper()
	w.AwaitProgress(t)
	w.shutDown()
	require.NoError(t, w.recorder.err())
	h := w.recorder.history
	h.Log = w.readLog(t)
	return h
}

// Verify stops the workload and fails the test if its history has an anomaly.
func (w *Workload) Verify(t testing.TB) {
	t.Helper()
	h := w.Stop(t)
	anomalies := h.Check()
	t.Logf("%d sends, %d transactions, %d commits, %d records in the log, %d anomalies",
		len(h.Sends), len(h.Transactions), len(h.Commits), len(h.Log), len(anomalies))
	for _, anomaly := range anomalies[:min(len(anomalies), 20)] {
		t.Error(anomaly)
	}
}

func (w *Workload) shutDown() {
	w.stop()
	w.clients.Wait()
}

func (w *Workload) newProducer() *producer {
	w.producers++
	return &producer{id: w.producers - 1, topic: w.config.Topic, recorder: w.recorder, newClient: w.newClient}
}

// newClient returns a client that notices a fault soon and retries often.
func (w *Workload) newClient(options ...kgo.Opt) *kgo.Client {
	all := []kgo.Opt{
		kgo.SeedBrokers(w.config.Brokers...),
		kgo.DefaultProduceTopic(w.config.Topic),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerLinger(0),
		kgo.UnknownTopicRetries(-1),
		kgo.ProduceRequestTimeout(2 * time.Second),
		kgo.RequestTimeoutOverhead(2 * time.Second),
		kgo.DialTimeout(2 * time.Second),
		kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }),
		kgo.FetchMaxWait(200 * time.Millisecond),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
	}
	client, err := kgo.NewClient(append(append(all, w.config.Options...), options...)...)
	if err != nil {
		panic(fmt.Sprintf("history: invalid client options: %v", err))
	}
	return client
}

// readLog appends a last record to each partition, and reads up to it. End offsets would
// not do, because a log can end with offsets that no consumer receives.
func (w *Workload) readLog(t testing.TB) []Record {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), recoveryTimeout)
	defer cancel()
	client := w.newClient(kgo.ConsumeTopics(w.config.Topic))
	defer client.Close()
	for partition := range int32(partitions) {
		require.NoError(t, client.ProduceSync(ctx, &kgo.Record{Partition: partition}).FirstErr())
	}
	var log []Record
	for unfinished := partitions; unfinished > 0; {
		fetches := client.PollFetches(ctx)
		require.NoError(t, fetches.Err(), "final read")
		for _, r := range fetches.Records() {
			if r.Value == nil {
				unfinished--
			} else {
				log = append(log, decode(r))
			}
		}
	}
	return log
}

// decode returns a value that nobody sent if the record is malformed.
func decode(r *kgo.Record) Record {
	var v Value
	if _, err := fmt.Sscanf(string(r.Value), "%d/%d", &v.Producer, &v.Sequence); err != nil {
		v = Value{Producer: -1}
	}
	return Record{v, Position{r.Partition, r.Offset}}
}

// rest pauses a client, and reports whether it should go on.
func (r *recorder) rest(ctx context.Context) bool {
	time.Sleep(pause)
	for r.idle.Load() {
		time.Sleep(pause)
	}
	return ctx.Err() == nil
}
