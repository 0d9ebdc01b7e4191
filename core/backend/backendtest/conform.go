package backendtest

import (
	"maps"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// Setup is an empty backend under test, with the operations that the suite may perform on it. A nil function means that
// the backend does not support that operation, and the tests that need it are skipped.
type Setup struct {
	Backend backend.Backend
	// Reopen shuts the backend down cleanly, and returns a new one on the same data. The result replaces Backend.
	Reopen func() backend.Backend
	// Crash returns a new backend on the data as kill -9 would leave it. The result replaces Backend.
	Crash func() backend.Backend
	// Backup copies the data, and returns the backend with which the test continues. restore stops the backend, and
	// returns a new one on that copy. It may be called more than once. Each returned backend replaces Backend.
	// It tests that a restore raises the leader epoch, so leave it nil for a store without backend.LeaderEpochs.
	Backup func() (running backend.Backend, restore func() backend.Backend)
	// Retain applies retention now, instead of at its next scheduled run.
	Retain func()
	// Compact compacts the logs that are due now, instead of at the next scheduled run.
	Compact func()
	// Verbatim says that Read returns the batches byte for byte as they were appended, apart from the base offset and
	// the leader epoch. Without it, only the records are compared.
	Verbatim bool
	// KeepsProducers says that the state of idempotent producers survives Reopen and Crash.
	KeepsProducers bool
	// FixedConfigs are the overrides that the backend adds to every new topic, and never removes.
	FixedConfigs map[string]string
}

// Conform runs the suite that every backend must pass. For each test, open must create an empty backend, and arrange
// for it to be closed when that test ends.
func Conform(t *testing.T, open func(t testing.TB) Setup) {
	ConformWithin(t, open, func(t *testing.T, test func(*testing.T)) {
		t.Parallel()
		test(t)
	})
}

// ConformWithin is Conform with a function that runs each test, such as [testing/synctest.Test].
func ConformWithin(t *testing.T, open func(t testing.TB) Setup, run func(*testing.T, func(*testing.T))) {
	tests := []struct {
		name string
		run  func(*harness)
	}{
		{"topics are created and found", createTopics},
		{"topic configs take effect", topicConfigs},
		{"topics grow", growTopics},
		{"configs change one after another", alterTopics},
		{"compaction is accepted or refused", compaction},
		{"compaction keeps the latest record of each key", compactionKeepsLatest},
		{"compaction removes expired tombstones for good", tombstonesExpire},
		{"compaction follows the cleanup policy", compactionFollowsPolicy},
		{"a deleted topic is gone", deleteTopics},
		{"append and read", appendAndRead},
		{"reads return whole batches", readLimits},
		{"reads out of range", readRange},
		{"unknown partitions", unknownPartitions},
		{"the caller owns the bytes", ownership},
		{"reads into a buffer", readBuffer},
		{"every codec", codecs},
		{"available counts what read returns", available},
		{"appends keep their order", appendOrder},
		{"a log starts at 0 while it gets its first records", appendFirst},
		{"a call that has ended appends nothing", appendEnded},
		{"idempotent producers", idempotence},
		{"overlapping appends keep their order", overlappingAppends},
		{"look-up by time", findTime},
		{"the largest time", findMaxTime},
		{"append time", logAppendTime},
		{"watch", watch},
		{"watch sees a topic go", watchDelete},
		{"a watch calls back", watchCallbacks},
		{"committed offsets", offsets},
		{"offsets of many groups", offsetGroups},
		{"offsets go with their topic", offsetsOfDeleted},
		{"ids are unique", ids},
		{"everything outlives a restart", restart},
		{"everything acknowledged outlives a crash", crash},
		{"retention by size", retentionBytes},
		{"retention by time", retentionMs},
		{"records are deleted", deleteRecords},
		{"all records are deleted", deleteAllRecords},
		{"a start within a batch", deleteWithinBatch},
		{"deleted records and producers", deleteKeepsProducers},
		{"a start outlives restarts and crashes", deleteOutlives},
		{"deleted records and topics", deleteAndTopics},
		{"deleted records and retention", deleteAndRetain},
		{"records are deleted among appends and reads", deleteTogether},
		{"a start passes who waits", deleteBeforeWaiting},
		{"producers are described", describeProducers},
		{"unknown partitions and tools", unknownForTools},
		{"the place of the logs", logDir},
		{"sizes of partitions", sizes},
		{"groups in order", eachGroup},
		{"many groups", manyGroups},
		{"large groups", largeGroups},
		{"groups outlive restarts and crashes", groupsOutlive},
		{"groups and deleted topics", groupsOfDeleted},
		{"entries", entries},
		{"many entries", manyEntries},
		{"entries outlive restarts and crashes", entriesOutlive},
		{"offsets expire", expireOffsets},
		{"offsets expire among commits", expireTogether},
		// Optional capabilities.
		{"a fresh log has leader epoch 0", freshEpoch},
		{"the history of leader epochs", epochHistory},
		{"a restore raises the leader epoch", epochAfterRestore},
		{"transactions commit and abort", commitAndAbort},
		{"transactional batches keep their producer", transactionalBatches},
		{"a late transactional write is refused", lateWrites},
		{"rules for transactional batches", transactionalRules},
		{"rules for markers", markerRules},
		{"a marker wakes watchers", markerWakes},
		{"transactions are described", describeTransactions},
		{"transactions outlive restarts and crashes", transactionsOutlive},
		{"transactions and deleted records", transactionsAndDeleteRecords},
		{"transactions and compaction", transactionsAndCompaction},
		{"transactional writes race with markers", concurrentTransactions},
		{"a conditional append needs the log end", conditionalAppends},
		{"an import keeps offsets and timestamps", importKeepsOffsets},
		{"an import needs the log end and the source", importIsConditional},
		{"a mirror refuses other writes", mirrorRefusesOtherWrites},
		{"a mirror is compacted", mirrorIsCompacted},
		{"a promotion fences imports and commits", promotionFences},
		{"leader epochs of a mirror", mirrorEpochs},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			run(t, func(t *testing.T) { test.run(&harness{t, open(t)}) })
		})
	}
}

// harness is the state of one test, with helpers that fail the test on an unexpected error.
type harness struct {
	*testing.T
	Setup
}

// create creates a topic with configs given as name, value, name, value...
func (h *harness) create(name string, partitions int32, configs ...string) backend.Topic {
	h.Helper()
	overrides := map[string]string{}
	for i := 0; i+1 < len(configs); i += 2 {
		overrides[configs[i]] = configs[i+1]
	}
	topic, err := h.Backend.CreateTopic(h.Context(), backend.NewTopic{Name: name, Partitions: partitions, Overrides: overrides})
	require.NoError(h, err)
	return topic
}

// requireOverrides checks that a topic has exactly these overrides, besides FixedConfigs.
func (h *harness) requireOverrides(topic backend.Topic, want map[string]string) {
	h.Helper()
	all := map[string]string{}
	maps.Copy(all, want)
	maps.Copy(all, h.FixedConfigs)
	require.Equal(h, all, maps.Collect(maps.All(topic.Overrides)))
}

// log creates a topic with one partition, and returns that partition.
func (h *harness) log(name string, configs ...string) backend.Partition {
	h.Helper()
	return backend.Partition{Topic: h.create(name, 1, configs...).ID}
}

// append appends one batch.
func (h *harness) append(p backend.Partition, b recordtest.Batch) backend.Appended {
	h.Helper()
	out := h.Backend.Append(h.Context(), []backend.Append{{Partition: p, Batch: b.Batch(h)}})
	require.Len(h, out, 1)
	return out[0]
}

// store appends one batch, which must succeed, and returns its base offset.
func (h *harness) store(p backend.Partition, b recordtest.Batch) int64 {
	h.Helper()
	got := h.append(p, b)
	require.NoError(h, got.Err)
	return got.BaseOffset
}

// read returns the records of one read of up to 64 MiB.
func (h *harness) read(p backend.Partition, offset int64) []Record {
	h.Helper()
	b, _, err := h.Backend.Read(h.Context(), backend.Read{Partition: p, Offset: offset, MaxBytes: 64 << 20})
	require.NoError(h, err)
	return Records(h, b)
}

// readAll reads a log from its start to its end, as a consumer does.
func (h *harness) readAll(p backend.Partition) []Record {
	h.Helper()
	bounds := h.bounds(p)
	var all []Record
	for at := bounds.Start; at < bounds.End; {
		b, _, err := h.Backend.Read(h.Context(), backend.Read{Partition: p, Offset: at, MaxBytes: 64 << 10, AtLeastOne: true})
		require.NoError(h, err)
		batch := Records(h, b)
		require.NotEmpty(h, batch, "no progress at offset %d of %+v", at, bounds)
		for _, r := range batch {
			if r.Offset >= at {
				all = append(all, r)
			}
		}
		at = batch[len(batch)-1].Offset + 1
	}
	return all
}

func (h *harness) bounds(p backend.Partition) backend.Bounds {
	h.Helper()
	bounds, err := h.Backend.Bounds(h.Context(), p)
	require.NoError(h, err)
	return bounds
}

// values returns the values of the records.
func values(rs []Record) []string {
	var vs []string
	for _, r := range rs {
		vs = append(vs, string(r.Value))
	}
	return vs
}

// from returns a batch of an idempotent producer, with n empty records.
func from(id int64, epoch int16, sequence int32, n int) recordtest.Batch {
	return recordtest.Values(make([]string, n)...).From(id, epoch, sequence)
}

// split parses consecutive batches, and checks their CRCs.
func split(t testing.TB, b []byte) []record.Batch {
	t.Helper()
	var all []record.Batch
	for len(b) > 0 {
		one, rest, err := record.Parse(b)
		require.NoError(t, err)
		require.True(t, one.ValidCRC(), "the CRC of the batch at offset %d", one.BaseOffset)
		all, b = append(all, one), rest
	}
	return all
}
