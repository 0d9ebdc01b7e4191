//go:build clients

package oracle

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/record/recordtest"
)

// txnScript builds the steps of one transactional ID. Its group and its topic, which has two
// partitions, have the same name.
type txnScript struct {
	name  string
	steps []step
}

// transactionProtocolSteps go through the states of both generations of the protocol.
func transactionProtocolSteps() []step {
	v1 := newTxnScript("txn-v1")
	v1.add(3, 0, 0) // unknown ID
	v1.init(4, -1, 0)
	v1.init(4, -1, 900_001)
	v1.init(4, -1, 60_000)
	v1.end(3, 0, true) // nothing to end
	v1.end(3, 0, false)
	v1.produce(9, 0, 0, 0) // not added
	v1.produce(11, 0, 0, 0)
	v1.offsets(3, 0, 1)
	v1.offsets(4, 0, 1)
	v1.add(3, 0, 0, 9) // unknown partition
	v1.add(1, 1, 0)    // wrong epoch
	v1.add(3, 1, 0)
	v1.add(3, 0, 0)
	v1.describe()
	v1.produce(9, 0, 0, 0)
	v1.addOffsets(3, 0)
	v1.offsets(3, 0, 5)
	v1.positions()
	v1.end(3, 0, true)
	v1.positions()
	v1.end(3, 0, true) // retry
	v1.end(3, 0, false)
	v1.produce(9, 0, 0, 1) // late
	v1.add(3, 0, 0)
	v1.produce(9, 0, 0, 1)
	v1.init(4, -1, 60_000) // takeover
	v1.describe()
	v1.produce(9, 0, 0, 2) // fenced
	v1.offsets(3, 0, 6)
	v1.addOffsets(1, 0)
	v1.end(1, 0, true)
	v1.end(3, 0, true)
	v1.init(3, 0, 60_000)
	v1.init(4, 0, 60_000)
	v1.init(4, 2, 60_000) // own epoch, and a retry
	v1.init(4, 2, 60_000)
	v1.positions()

	v2 := newTxnScript("txn-v2")
	v2.init(5, -1, 60_000)
	v2.end(5, 0, true) // nothing to commit
	v2.produce(12, 0, 0, 0)
	v2.offsets(5, 0, 5)
	v2.end(5, 0, true)
	v2.end(5, 0, true) // retry
	v2.end(5, 0, false)
	v2.produce(12, 0, 0, 1) // late
	v2.produce(12, 0, 1, 0)
	v2.offsets(5, 0, 6)
	v2.end(5, 1, true) // nothing to commit, but an abort is allowed
	v2.end(5, 1, false)
	v2.end(5, 1, false)
	v2.end(5, 1, true)
	v2.end(5, 0, false)
	v2.describe()
	v2.produce(12, 2, 0, 0)
	v2.offsets(5, 2, 7)
	v2.end(5, 1, false) // late
	v2.positions()
	v2.init(5, 2, 60_000) // own epoch, with an open transaction
	v2.describe()
	v2.positions()
	return append(v1.steps, v2.steps...)
}

func newTxnScript(name string) *txnScript {
	x := &txnScript{name: name}
	x.step("create", 4, func(int64) kmsg.Request {
		return &kmsg.CreateTopicsRequest{TimeoutMillis: 5000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: 2, ReplicationFactor: 1}}}
	})
	return x
}

// step adds a request, which is built from the side's producer ID. Kafka completes transactions in the
// background, so the step retries CONCURRENT_TRANSACTIONS and then waits for the markers.
func (x *txnScript) step(name string, version int16, build func(producerID int64) kmsg.Request) {
	request := func(s *side, _ int16) kmsg.Request {
		id, _ := s.vars[x.name].(int64)
		req := build(id)
		req.SetVersion(version)
		return req
	}
	capture := func(s *side, resp kmsg.Response) {
		switch r := resp.(type) {
		case *kmsg.InitProducerIDResponse:
			for range 100 {
				if r.ErrorCode != kerr.ConcurrentTransactions.Code {
					break
				}
				x.awaitMarkers(s)
				if again, err := s.conn.Call(request(s, version)); err == nil {
					*r = *again.(*kmsg.InitProducerIDResponse)
				}
			}
			if r.ErrorCode == 0 {
				s.vars[x.name], r.ProducerID = r.ProducerID, 0
			}
		case *kmsg.CreateTopicsResponse:
			x.awaitLeader(s)
		case *kmsg.EndTxnResponse:
			x.awaitMarkers(s)
			r.ProducerID = min(r.ProducerID, 0)
		case *kmsg.DescribeTransactionsResponse:
			state := &r.TransactionStates[0]
			state.ProducerID, state.StartTimestamp = 0, min(state.StartTimestamp, 0)
		}
	}
	x.steps = append(x.steps, step{name: fmt.Sprintf("%s %d %s", x.name, len(x.steps), name), min: version, max: version, build: request, capture: capture})
}

func (x *txnScript) awaitLeader(s *side) {
	for range 100 {
		resp, err := s.conn.Call(x.lastStableOffset(0))
		if err != nil || resp.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].ErrorCode == 0 {
			return
		}
		time.Sleep(pause)
	}
}

func (x *txnScript) awaitMarkers(s *side) {
	for range 100 {
		resp, err := s.conn.Call(&kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{x.name}})
		if err != nil || !strings.HasPrefix(resp.(*kmsg.DescribeTransactionsResponse).TransactionStates[0].State, "Prepare") {
			return
		}
		time.Sleep(pause)
	}
}

// init sends the producer's current epoch, unless that is -1.
func (x *txnScript) init(version, epoch int16, timeout int32) {
	x.step("init", version, func(id int64) kmsg.Request {
		if epoch < 0 {
			id = -1
		}
		return &kmsg.InitProducerIDRequest{TransactionalID: &x.name, TransactionTimeoutMillis: timeout, ProducerID: id, ProducerEpoch: epoch}
	})
}

func (x *txnScript) add(version, epoch int16, partitions ...int32) {
	x.step("add", version, func(id int64) kmsg.Request {
		req := &kmsg.AddPartitionsToTxnRequest{TransactionalID: x.name, ProducerID: id, ProducerEpoch: epoch}
		req.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: x.name, Partitions: partitions}}
		return req
	})
	last := &x.steps[len(x.steps)-1]
	last.capture = func(_ *side, resp kmsg.Response) {
		slices.SortFunc(resp.(*kmsg.AddPartitionsToTxnResponse).Topics[0].Partitions,
			func(a, b kmsg.AddPartitionsToTxnResponseTopicPartition) int { return int(a.Partition - b.Partition) })
	}
}

func (x *txnScript) addOffsets(version, epoch int16) {
	x.step("add offsets", version, func(id int64) kmsg.Request {
		return &kmsg.AddOffsetsToTxnRequest{TransactionalID: x.name, ProducerID: id, ProducerEpoch: epoch, Group: x.name}
	})
}

func (x *txnScript) produce(version, epoch int16, partition, sequence int32) {
	x.step("produce", version, func(id int64) kmsg.Request {
		batch := recordtest.Values("v").At(time.Now().UnixMilli()).From(id, epoch, sequence).Transactional()
		return &kmsg.ProduceRequest{TransactionID: &x.name, Acks: -1, TimeoutMillis: 5000, Topics: []kmsg.ProduceRequestTopic{
			{Topic: x.name, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch.Bytes()}}},
		}}
	})
}

func (x *txnScript) offsets(version, epoch int16, offset int64) {
	x.step("offsets", version, func(id int64) kmsg.Request {
		return &kmsg.TxnOffsetCommitRequest{
			TransactionalID: x.name, Group: x.name, ProducerID: id, ProducerEpoch: epoch, Generation: -1,
			Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: x.name, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}}},
		}
	})
}

func (x *txnScript) end(version, epoch int16, commit bool) {
	x.step("end", version, func(id int64) kmsg.Request {
		return &kmsg.EndTxnRequest{TransactionalID: x.name, ProducerID: id, ProducerEpoch: epoch, Commit: commit}
	})
}

func (x *txnScript) describe() {
	x.step("describe", 0, func(int64) kmsg.Request { return &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{x.name}} })
}

func (x *txnScript) lastStableOffset(int64) kmsg.Request {
	return &kmsg.ListOffsetsRequest{Version: 2, ReplicaID: -1, IsolationLevel: 1, Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: x.name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: -1}}},
	}}
}

// positions asks for the last stable offset and the group's stable offset of partition 0.
func (x *txnScript) positions() {
	x.step("last stable offset", 2, x.lastStableOffset)
	x.step("stable offset", 7, func(int64) kmsg.Request {
		return &kmsg.OffsetFetchRequest{Group: x.name, RequireStable: true, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: x.name, Partitions: []int32{0}}}}
	})
}
