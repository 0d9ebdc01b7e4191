//go:build stress && clients && linux

package failover

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/internal/clienttest/internal/history"
	"github.com/iggykafka/gateway/internal/test/machinetest"
	"github.com/iggykafka/gateway/internal/test/outputtest"
)

// The topic bulk gets 1 MB/s. With the other topics, it makes over 300 partitions.
const (
	bulkPartitions = 276
	bulkValue      = 25_000
	bulkInterval   = 25 * time.Millisecond
	bulkRetention  = 10 * time.Minute
)

// load is the clients of TestStressThreeMachines.
type load struct {
	site
	writing context.Context
	stop    context.CancelFunc
	writers sync.WaitGroup

	// history has transactions, exactly-once copies and a group's commits, and queue the jobs of a share group.
	history *history.Workload
	queue   *history.Queue
	// words are counted by Kafka Streams.
	bulk, words *series
	table       *rewrittenTable
}

func (s site) startLoad(streams []string) *load {
	l := &load{site: s}
	l.writing, l.stop = context.WithCancel(s.t.Context())
	s.t.Cleanup(l.writers.Wait)
	s.createTopic("bulk", bulkPartitions, "segment.bytes=1048576", fmt.Sprint("retention.ms=", bulkRetention.Milliseconds()))
	s.AwaitCaughtUp() // on a busy machine, Iggy needs minutes to open that many partitions
	s.createTopic("words", 3)
	s.createTopic("counts", 3)
	l.table = s.createTable()
	l.history = history.Start(s.t, history.Config{
		Brokers: s.Brokers, Topic: topic, Transactions: true, Copiers: true, Pause: 500 * time.Millisecond, Options: s.Options(),
	})
	l.queue = l.history.StartQueue(s.t)

	l.bulk = l.startSeries("bulk", bulkInterval, func(i int) (string, *kgo.Record) {
		key := fmt.Sprint(i % bulkPartitions)
		return key, &kgo.Record{Topic: "bulk", Partition: int32(i % bulkPartitions), Key: []byte(key), Value: numbered(i/bulkPartitions+1, bulkValue)} // #nosec G115 -- a remainder
	})
	l.words = l.startSeries("counts", 200*time.Millisecond, func(i int) (string, *kgo.Record) {
		word := fmt.Sprint("word-", i%7)
		return word, &kgo.Record{Topic: "words", Partition: int32(i % 3), Value: []byte(word)} // #nosec G115 -- a remainder
	})
	l.startStreams(streams)
	l.every(time.Second, func(int) { assert.NoError(s.t, l.table.update(s.t.Context(), 10)) })
	l.awaitProgress()
	return l
}

// every calls write with 0, 1, 2 and so on, until the load stops.
func (l *load) every(interval time.Duration, write func(int)) {
	l.writers.Go(func() {
		ticks := time.Tick(interval)
		for i := 0; l.writing.Err() == nil; i++ {
			write(i)
			<-ticks
		}
	})
}

func (l *load) startStreams(command []string) {
	settings := append(l.Properties(), "commit.interval.ms=1000", "transaction.timeout.ms=60000", "topic.max.compaction.lag.ms=600000")
	cmd := exec.CommandContext(l.t.Context(), command[0], slices.Concat(command[1:], []string{strings.Join(l.Brokers, ","), l.t.TempDir()}, settings)...) // #nosec G204 -- the test's own program
	var log outputtest.Buffer
	cmd.Stderr = &log
	require.NoError(l.t, cmd.Start())
	l.t.Cleanup(func() {
		_ = cmd.Wait()
		if output := log.String(); l.t.Failed() {
			l.t.Logf("output of Kafka Streams:\n%s", output[max(0, len(output)-16<<10):])
		}
	})
}

// awaitProgress waits until every client has completed new work, in every partition.
func (l *load) awaitProgress() {
	l.t.Helper()
	bulk, words := l.bulk.nextRecords(), l.words.nextRecords()
	require.NoError(l.t, l.history.ProgressWithin(l.t, machinetest.Timeout))
	l.bulk.await(bulk)
	l.words.await(words)
}

// verify stops the clients, and counts everything that they have written.
func (l *load) verify() {
	l.stop()
	l.writers.Wait()
	l.t.Logf("%d records of %d bytes, %d counted words, %d updates of the table", l.bulk.finish(), bulkValue, l.words.finish(), l.table.updates)
	l.queue.Verify(l.t)
	ctx, cancel := context.WithTimeout(l.t.Context(), machinetest.Timeout)
	defer cancel()
	require.NoError(l.t, l.table.verify(ctx))
	l.table.requireRewritten()
	l.verifyRetained(ctx)
}

// verifyRetained reads the topic bulk again. What has not expired must still be there, without a gap.
func (l *load) verifyRetained(ctx context.Context) {
	admin := kadm.NewClient(l.newClient())
	_, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "retention.ms", Value: new("-1")}}, "bulk")
	require.NoError(l.t, err)
	ends, err := admin.ListEndOffsets(ctx, "bulk")
	require.NoError(l.t, errors.Join(err, ends.Error()))
	last := map[int32]int64{}
	ends.Each(func(end kadm.ListedOffset) { last[end.Partition] = end.Offset - 1 })
	latest, retained := map[string]int{}, 0
	require.NoError(l.t, l.readThrough(ctx, "bulk", last, func(r *kgo.Record) error {
		previous, begun := latest[string(r.Key)]
		latest[string(r.Key)] = numberOf(r)
		retained++
		if !begun && numberOf(r) > 1 && l.bulk.sentAfter(string(r.Key), numberOf(r)-1, time.Now().Add(-bulkRetention)) {
			return fmt.Errorf("the log starts with record %d, although earlier ones have not expired", numberOf(r))
		}
		if begun && numberOf(r) != previous+1 {
			return fmt.Errorf("record %d follows record %d", numberOf(r), previous)
		}
		return nil
	}))
	require.Equal(l.t, l.bulk.read, latest)
	l.t.Logf("retention has left %d records", retained)
}

// series is a writer, and a reader that must get the numbers 1, 2, 3 and so on for each key: as many as were written.
type series struct {
	t      *testing.T
	topic  string
	writer *kgo.Client

	mu   sync.Mutex
	sent map[string][]time.Time
	read map[string]int
}

// startSeries reads a topic. next returns a record to write, and the key whose number it raises there.
func (l *load) startSeries(topic string, interval time.Duration, next func(int) (string, *kgo.Record)) *series {
	s := &series{t: l.t, topic: topic, writer: l.newClient(kgo.RecordPartitioner(kgo.ManualPartitioner())), sent: map[string][]time.Time{}, read: map[string]int{}}
	reader := l.newClient(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMinBytes(1<<20), kgo.FetchMaxWait(time.Second))
	var reading sync.WaitGroup
	l.t.Cleanup(reading.Wait)
	reading.Go(func() {
		for l.t.Context().Err() == nil {
			reader.PollFetches(l.t.Context()).EachRecord(s.check)
		}
	})
	l.every(interval, func(i int) {
		key, record := next(i)
		s.send(key, record)
	})
	return s
}

func (s *series) send(key string, record *kgo.Record) {
	s.mu.Lock()
	s.sent[key] = append(s.sent[key], time.Now())
	s.mu.Unlock()
	s.writer.Produce(s.t.Context(), record, func(_ *kgo.Record, err error) {
		if s.t.Context().Err() == nil {
			assert.NoError(s.t, err, s.topic)
		}
	})
}

func (s *series) check(r *kgo.Record) {
	s.mu.Lock()
	defer s.mu.Unlock()
	assert.Equal(s.t, s.read[string(r.Key)]+1, numberOf(r), "key %s in %s/%d at offset %d", r.Key, s.topic, r.Partition, r.Offset)
	s.read[string(r.Key)] = numberOf(r)
}

func (s *series) sentAfter(key string, number int, when time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sent[key][number-1].After(when)
}

// written returns the number of each key's latest record.
func (s *series) written() map[string]int {
	s.mu.Lock()
	defer s.mu.Unlock()
	numbers := map[string]int{}
	for key, times := range s.sent {
		numbers[key] = len(times)
	}
	return numbers
}

// nextRecords returns the number of each key's next record.
func (s *series) nextRecords() map[string]int {
	numbers := s.written()
	for key := range numbers {
		numbers[key]++
	}
	return numbers
}

// await waits until the reader has these numbers.
func (s *series) await(numbers map[string]int) {
	s.t.Helper()
	require.EventuallyWithT(s.t, func(t *assert.CollectT) {
		s.mu.Lock()
		defer s.mu.Unlock()
		maps.DeleteFunc(numbers, func(key string, n int) bool { return s.read[key] >= n })
		assert.Empty(t, numbers, "records that the reader of %s lacks", s.topic)
	}, machinetest.Timeout, 100*time.Millisecond)
}

// finish returns the number of records. The writer must have stopped.
func (s *series) finish() (total int) {
	s.await(s.written())
	written := s.written()
	s.mu.Lock()
	defer s.mu.Unlock()
	require.Equal(s.t, written, s.read, s.topic)
	for _, n := range written {
		total += n
	}
	return total
}
