package compat_test

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/record/recordtest"
)

// These fixtures have too many records to list. Their values are zeros, so their archives are small.

const floodTopic = "flood"

// floodBatch is small enough for the shared write-ahead log, and does not expire.
func floodBatch() recordtest.Batch {
	return recordtest.New(recordtest.Record{Value: make([]byte, 48<<10)}).At(futureMs)
}

// createFloodTopic gives the topic an ordinary retention, so that the size limit may shorten it.
func (c *client) createFloodTopic(partitions int32) {
	c.createTopic(floodTopic, partitions, map[string]string{"retention.ms": "604800000", "message.timestamp.after.max.ms": centuryMs})
}

// flood sends requests with a batch for each partition until the connection ends, and counts those that succeed.
func (c *client) flood(partitions int32, acknowledged *atomic.Int64) {
	const maxRequests = 200
	topic := kmsg.ProduceRequestTopic{Topic: floodTopic}
	for partition := range partitions {
		topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: partition, Records: floodBatch().Bytes()})
	}
	for range maxRequests {
		response, err := c.conn.Call(&kmsg.ProduceRequest{
			Version: 9, Acks: -1, TimeoutMillis: int32(timeout.Milliseconds()), Topics: []kmsg.ProduceRequestTopic{topic},
		})
		if err != nil {
			return
		}
		for _, p := range response.(*kmsg.ProduceResponse).Topics[0].Partitions {
			if p.ErrorCode != 0 {
				return
			}
		}
		acknowledged.Add(1)
	}
}

// sizesOf returns the sizes of a store's files that match a pattern, and their sum.
func sizesOf(dir, pattern string) (sizes map[string]int64, total int64) {
	sizes = map[string]int64{}
	paths, _ := filepath.Glob(filepath.Join(dir, pattern)) // the pattern is valid
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil {
			sizes[path] = info.Size()
			total += info.Size()
		}
	}
	return sizes, total
}

// recordOverloaded records a power failure while producers send as fast as the store admits them. The shared
// log is being trimmed, and is larger than 0.7.0's could be. Every segment has lost its end.
func recordOverloaded(t *testing.T, p program, fixture string) {
	const partitions, producers = 32, 16
	const lostBytes = 2 << 20
	dir := t.TempDir()
	s := serveSide(t, p, append(embeddedFlags(dir), "--storage.sync=true")...)
	connect(t, s.address()).createFloodTopic(partitions)
	var acknowledged atomic.Int64
	var flooding sync.WaitGroup
	for range producers {
		c := connect(t, s.address())
		flooding.Go(func() { c.flood(partitions, &acknowledged) })
	}
	require.Eventually(t, func() bool {
		files, total := sizesOf(dir, "topics/wal/*.wal")
		return len(files) > 1 && total > 128<<20
	}, timeout, time.Millisecond)
	s.kill()
	flooding.Wait()

	segments, _ := sizesOf(dir, "topics/*/*.log")
	require.Len(t, segments, partitions)
	for segment, size := range segments {
		require.NoError(t, os.Truncate(segment, size-lostBytes))
	}
	recordFlooded(t, p, fixture, dir)
	c := connect(t, serveSide(t, p, embeddedFlags(dir)...).address())
	for partition := range int32(partitions) {
		require.GreaterOrEqual(t, int64(len(c.fetch(floodTopic, partition, 0))), acknowledged.Load(), "the shared log restores every record")
	}
}

// recordPrepared records a power failure after small writes. The shared log ends in the zeros that it has
// prepared for the next ones, and only it has the records.
func recordPrepared(t *testing.T, p program, fixture string) {
	const records = 100
	dir := t.TempDir()
	s := serveSide(t, p, append(embeddedFlags(dir), "--storage.sync=true")...)
	c := connect(t, s.address())
	c.createFloodTopic(1)
	for i := range records {
		c.produce(floodTopic, 0, recordtest.Values(fmt.Sprint("record ", i)).At(futureMs))
	}
	s.kill()

	logs, _ := sizesOf(dir, "topics/wal/*.wal")
	require.Len(t, logs, 1, "the store has begun to trim its shared log; try again")
	for log := range logs {
		require.True(t, strings.HasSuffix(readFile(t, log), strings.Repeat("\x00", 1024)), "the shared log has no prepared blocks; try again")
	}
	for segment := range readSegments(t, dir) {
		require.NoError(t, os.Truncate(segment, 0))
	}
	recordFlooded(t, p, fixture, dir)
	c = connect(t, serveSide(t, p, embeddedFlags(dir)...).address())
	require.Len(t, c.fetch(floodTopic, 0, 0), records, "the shared log restores every record")
}

// recordMarked records a power failure after large and small batches in turn. A large one is too large for
// the shared log, so that log has a mark before the small one that follows. Only it has the last small batches.
func recordMarked(t *testing.T, p program, fixture string) {
	const rounds, smallBatches = 3, 2
	large := recordtest.New(recordtest.Record{Value: make([]byte, 128<<10)}).At(futureMs)
	dir := t.TempDir()
	s := serveSide(t, p, append(embeddedFlags(dir), "--storage.sync=true")...)
	c := connect(t, s.address())
	c.createFloodTopic(1)
	var synced map[string]string
	for round := range rounds {
		c.produce(floodTopic, 0, large)
		synced = readSegments(t, dir)
		for i := range smallBatches {
			c.produce(floodTopic, 0, recordtest.Values(fmt.Sprint("record ", round, ".", i)).At(futureMs))
		}
	}
	s.kill()

	logs, _ := sizesOf(dir, "topics/wal/*.wal")
	require.Len(t, logs, 1, "the store has begun to trim its shared log; try again")
	for segment, content := range synced {
		writeFile(t, segment, content)
	}
	recordFlooded(t, p, fixture, dir)
	c = connect(t, serveSide(t, p, embeddedFlags(dir)...).address())
	require.Len(t, c.fetch(floodTopic, 0, 0), rounds*(1+smallBatches), "the shared log restores every record")
}

const sizeLimit = 64 << 20

func serveLimited(t *testing.T, p program, dir string) *server {
	return serveSide(t, p, append(embeddedFlags(dir), fmt.Sprintf("--storage.size_limit=%dMiB", sizeLimit>>20))...)
}

// exceedSizeLimit stores 75 MiB.
func (c *client) exceedSizeLimit() {
	c.populateRecords()
	c.createFloodTopic(2)
	for i := range int32(1600) {
		c.produce(floodTopic, i%2, floodBatch())
	}
}

func awaitSizeLimit(t *testing.T, dir string) {
	require.Eventually(t, func() bool {
		_, total := sizesOf(dir, "topics/*/*.log")
		return total <= sizeLimit
	}, timeout, 10*time.Millisecond)
}

// recordLimited records a store in which storage.size_limit has closed segments early, and deleted some.
func recordLimited(t *testing.T, p program, fixture string) {
	dir := t.TempDir()
	s := serveLimited(t, p, dir)
	connect(t, s.address()).exceedSizeLimit()
	awaitSizeLimit(t, dir)
	s.stop(t)
	recordFlooded(t, p, fixture, dir)
}

// recordSplit records a store that got its storage.size_limit when it had large segments, which the limit has split.
func recordSplit(t *testing.T, p program, fixture string) {
	dir := t.TempDir()
	s := serveSide(t, p, embeddedFlags(dir)...)
	connect(t, s.address()).exceedSizeLimit()
	s.stop(t)

	s = serveLimited(t, p, dir)
	awaitSizeLimit(t, dir)
	s.stop(t)
	pieces, _ := sizesOf(dir, "topics/*/*.1.log")
	require.Greater(t, len(pieces), 1, "the pieces of a split are the only segments of a later generation")
	recordFlooded(t, p, fixture, dir)
}

func recordFlooded(t *testing.T, p program, fixture, dir string) {
	zipDir(t, dir, filepath.Join(fixture, dataFile))
	writeFile(t, filepath.Join(fixture, expectedFile), observeFlooded(t, p, fixture))
}

// observeFlooded describes each partition of a copy of a fixture with a checksum.
func observeFlooded(t *testing.T, p program, fixture string) string {
	const earliest = -2
	s := serveSide(t, p, embeddedFlags(openEmbedded(t, fixture))...)
	o := &observer{client: connect(t, s.address())}
	topics, err := o.admin.ListTopics(t.Context())
	require.NoError(t, err)
	for _, topic := range topics.Sorted() {
		for partition := range int32(len(topic.Partitions)) {
			start := o.listOffset(topic.Topic, partition, earliest).Offset
			records := o.fetch(topic.Topic, partition, start)
			sum := sha256.New()
			for _, r := range records {
				fmt.Fprintf(sum, "%d %d %s %s\n", r.Offset, r.Timestamp.UnixMilli(), r.Key, r.Value)
			}
			o.add("%s/%d start=%d records=%d SHA-256 %x", topic.Topic, partition, start, len(records), sum.Sum(nil))
		}
	}
	o.appends(topics)
	s.stop(t)
	return strings.Join(o.lines, "\n") + "\n"
}

func TestFloodedFixtures(t *testing.T) {
	t.Parallel()
	eachRecording(t, "flooded-*", func(t *testing.T, fixture string) {
		require.Equal(t, readFile(t, fixture, expectedFile), observeFlooded(t, current(), fixture))
	})
}
