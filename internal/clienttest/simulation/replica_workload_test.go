//go:build synctests

package simulation

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/core/security"
)

// The applications of a replica's source. They send single requests from the test's goroutine, so
// the oracle sees every record and commit before a fault can destroy it.

type replicaTopic struct {
	name       string
	partitions int32
	configs    map[string]string
}

const (
	busyTopic      = "orders"
	compactedTopic = "prices"
	// positionTopic is held back like commits. Its name is like those of a broker's own topics.
	positionTopic = "__positions"
	// tombstoneTime is the compacted topic's delete.retention.ms.
	tombstoneTime = 30 * time.Second
	// keptRecords and liveKeys keep the logs short, and so the oracle cheap.
	keptRecords, liveKeys = 40, 6
)

var (
	replicaTopics = []replicaTopic{
		{busyTopic, 2, map[string]string{"segment.ms": "30000"}},
		{compactedTopic, 1, map[string]string{
			"cleanup.policy": "compact", "delete.retention.ms": fmt.Sprint(tombstoneTime.Milliseconds()), "max.compaction.lag.ms": "5000",
		}},
		{"audit", 1, nil},
		{positionTopic, 1, nil},
	}
	replicaGroups = []string{"billing", "reports"} // the first commits more often
)

// rawProducer is an idempotent or transactional producer, which outlives any cluster.
type rawProducer struct {
	transactionalID *string
	id              int64
	epoch           int16
	sequences       map[place]int32
}

// ask sends a request to a side that is up. It has to be answered, if only with an error code.
func ask[R kmsg.Response](s *replicaSide, version int16, req kmsg.Request) R {
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	req.SetVersion(version)
	resp, err := s.Call(ctx, req)
	require.NoError(s.t, err, kmsg.NameForKey(req.Key()))
	return resp.(R)
}

func (s *replicaSide) createTopic(t replicaTopic) {
	created := kmsg.CreateTopicsRequestTopic{Topic: t.name, NumPartitions: t.partitions, ReplicationFactor: 1}
	for name, value := range t.configs {
		created.Configs = append(created.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	resp := ask[*kmsg.CreateTopicsResponse](s, 4, &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{created}, TimeoutMillis: 60_000})
	require.NoError(s.t, kerr.ErrorForCode(resp.Topics[0].ErrorCode))
	s.observe()
}

func (s *replicaSide) deleteTopic(name string) {
	s.observe()
	resp := ask[*kmsg.DeleteTopicsResponse](s, 3, &kmsg.DeleteTopicsRequest{TopicNames: []string{name}, TimeoutMillis: 60_000})
	require.NoError(s.t, kerr.ErrorForCode(resp.Topics[0].ErrorCode))
	s.observe()
}

func (s *replicaSide) newProducer(transactionalID *string) (*rawProducer, error) {
	resp := ask[*kmsg.InitProducerIDResponse](s, 2, &kmsg.InitProducerIDRequest{TransactionalID: transactionalID, TransactionTimeoutMillis: 10_000})
	return &rawProducer{transactionalID, resp.ProducerID, resp.ProducerEpoch, map[place]int32{}}, kerr.ErrorForCode(resp.ErrorCode)
}

// produce writes one batch. The producer may be nil.
func (s *replicaSide) produce(producer *rawProducer, p place, records ...recordtest.Record) error {
	batch, req := recordtest.New(records...).At(time.Now().UnixMilli()), &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 60_000}
	if producer != nil {
		batch = batch.From(producer.id, producer.epoch, producer.sequences[p])
		producer.sequences[p] += int32(len(records))
		if req.TransactionID = producer.transactionalID; req.TransactionID != nil {
			batch = batch.Transactional()
		}
	}
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: p.topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: p.index, Records: batch.Bytes()}}}}
	return kerr.ErrorForCode(ask[*kmsg.ProduceResponse](s, 8, req).Topics[0].Partitions[0].ErrorCode)
}

// sourceApplications write to the source, and commit there.
type sourceApplications struct {
	*replicaScene
	serial int
	keys   []string // that the compacted topic has, oldest first
	// transaction is nil unless one is open. committed counts those that were.
	transaction *rawProducer
	committed   int
	varied      security.ACL // the last of varyACL
}

// step does what the applications do in one tick.
func (a *sourceApplications) step() {
	for _, p := range a.source.history.places() {
		// The audit topic is idle most of the time.
		if _, offline := a.source.isOffline(p); offline || a.random.IntN(2) == 0 || p.topic == "audit" && a.random.IntN(10) > 0 || p.topic == positionTopic && a.random.IntN(3) > 0 {
			continue
		}
		a.write(p)
		if log := a.source.history.of(p).now; a.random.IntN(4) > 0 {
			rewind := int64(0)
			if a.random.IntN(100) == 0 {
				rewind = a.random.Int64N(keptRecords)
			}
			a.source.commit(replicaGroups[a.random.IntN(5)/4], p, max(log.Start, log.LastStable-rewind))
		} else if p.topic != compactedTopic && log.LastStable-log.Start > 2*keptRecords {
			a.trim(p, log.LastStable-keptRecords)
		}
	}
	if a.random.IntN(4) == 0 {
		a.administer()
	}
	if a.random.IntN(30) == 0 {
		group := pick(a.random, replicaGroups...)
		if a.source.observe(); a.random.IntN(2) == 0 {
			ask[*kmsg.DeleteGroupsResponse](a.source, 1, &kmsg.DeleteGroupsRequest{Groups: []string{group}})
		} else {
			a.source.remove(setting{kind: commitKind, name: group + "/" + pick(a.random, replicaTopics...).name})
		}
	}
	if a.random.IntN(3) == 0 && !a.endTransaction() {
		a.beginTransaction()
	}
}

// records returns new records. In the compacted topic, keys come and go.
func (a *sourceApplications) records(p place) []recordtest.Record {
	a.serial++
	r := recordtest.Record{Key: fmt.Append(nil, "k", a.serial), Value: fmt.Append(nil, "v", a.serial)}
	switch {
	case p.topic != compactedTopic:
	case len(a.keys) > liveKeys:
		deleted := recordtest.Record{Key: []byte(a.keys[0])}
		r.Key, a.keys = []byte(pick(a.random, a.keys[1:]...)), a.keys[1:]
		return []recordtest.Record{deleted, r}
	default:
		a.keys = append(a.keys, string(r.Key))
	}
	return []recordtest.Record{r}
}

func (a *sourceApplications) write(p place) {
	if err := a.source.produce(nil, p, a.records(p)...); a.source.writable() {
		require.NoError(a.t, err)
	}
}

func (s *replicaSide) commit(group string, p place, offset int64) {
	partitions := []kmsg.OffsetCommitRequestTopicPartition{{Partition: p.index, Offset: offset, LeaderEpoch: -1}}
	resp := ask[*kmsg.OffsetCommitResponse](s, 7, &kmsg.OffsetCommitRequest{
		Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{Topic: p.topic, Partitions: partitions}},
	})
	require.NoError(s.t, kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
}

func (a *sourceApplications) trim(p place, before int64) {
	partitions := []kmsg.DeleteRecordsRequestTopicPartition{{Partition: p.index, Offset: before}}
	resp := ask[*kmsg.DeleteRecordsResponse](a.source, 1, &kmsg.DeleteRecordsRequest{
		Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: p.topic, Partitions: partitions}}, TimeoutMillis: 60_000,
	})
	require.NoError(a.t, kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
}

// beginTransaction writes to a partition of each of two topics. Faults can make a transaction fail, and
// the oracle reads its outcome, so errors are left to the next transaction or the timeout.
func (a *sourceApplications) beginTransaction() {
	producer, err := a.source.newProducer(new("payments"))
	if err != nil {
		return
	}
	a.transaction = producer
	for _, p := range []place{{busyTopic, a.random.Int32N(2)}, {compactedTopic, 0}} {
		if _, offline := a.source.isOffline(p); offline || !slices.Contains(a.source.history.places(), p) {
			continue
		}
		ask[*kmsg.AddPartitionsToTxnResponse](a.source, 2, &kmsg.AddPartitionsToTxnRequest{
			TransactionalID: *producer.transactionalID, ProducerID: producer.id, ProducerEpoch: producer.epoch,
			Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: p.topic, Partitions: []int32{p.index}}},
		})
		_ = a.source.produce(producer, p, a.records(p)...)
	}
}

// endTransaction reports whether one was open.
func (a *sourceApplications) endTransaction() bool {
	producer, commit := a.transaction, a.random.IntN(3) > 0
	if a.transaction = nil; producer == nil {
		return false
	}
	resp := ask[*kmsg.EndTxnResponse](a.source, 2, &kmsg.EndTxnRequest{
		TransactionalID: *producer.transactionalID, ProducerID: producer.id, ProducerEpoch: producer.epoch, Commit: commit,
	})
	if commit && resp.ErrorCode == 0 {
		a.committed++
	}
	return true
}
