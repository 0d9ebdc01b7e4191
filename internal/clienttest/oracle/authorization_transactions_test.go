//go:build clients

package oracle

import "github.com/twmb/franz-go/pkg/kmsg"

// transactionSubject asks about an unknown transactional ID, so that an authorized request changes nothing.
// Only the ID that is listed and described exists.
func transactionSubject() subject {
	const topic, group, unknown, open = "txn-topic", "txn-group", "txn-unknown", "txn-open"
	const useID, readGroup = "write transactional_id " + unknown, ", read group " + group
	describe := func(*side, int16) kmsg.Request {
		return &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{open}}
	}
	add := func(id string, producerID int64) *kmsg.AddPartitionsToTxnRequest {
		return &kmsg.AddPartitionsToTxnRequest{
			TransactionalID: id, ProducerID: producerID, Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: topic, Partitions: []int32{0}}},
		}
	}
	begin := func(s *side, _ int16) []kmsg.Request {
		var producerID int64
		if resp, err := s.conn.Call(describe(s, 0)); err == nil {
			producerID = resp.(*kmsg.DescribeTransactionsResponse).TransactionStates[0].ProducerID
		}
		return []kmsg.Request{add(open, producerID)}
	}
	hideProducers := func(_ *side, resp kmsg.Response) {
		switch r := resp.(type) {
		case *kmsg.DescribeTransactionsResponse:
			r.TransactionStates[0].ProducerID, r.TransactionStates[0].StartTimestamp = 0, 0
		case *kmsg.ListTransactionsResponse:
			for i := range r.TransactionStates {
				r.TransactionStates[i].ProducerID = 0
			}
		}
	}
	prepare := func(*side) []kmsg.Request {
		return []kmsg.Request{
			&kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 5000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: topic, NumPartitions: 1, ReplicationFactor: 1}}},
			&kmsg.InitProducerIDRequest{TransactionalID: str(open), TransactionTimeoutMillis: 900_000},
		}
	}
	return subject{name: "Transactions", prepare: prepare, ask: []question{
		{name: "describe", before: begin, build: describe, capture: hideProducers,
			grants: []string{"describe transactional_id " + open, "describe transactional_id " + open + ", describe topic " + topic}},
		{name: "list", max: 2, capture: hideProducers, grants: []string{"describe transactional_id " + open},
			build: func(*side, int16) kmsg.Request { return kmsg.NewPtrListTransactionsRequest() }},
		{name: "add partitions", max: 3, grants: []string{useID, useID + ", write topic " + topic},
			build: func(*side, int16) kmsg.Request { return add(unknown, 0) }},
		{name: "add partitions as a broker", min: 4, max: 5, grants: []string{"cluster_action cluster"}, build: func(*side, int16) kmsg.Request {
			return &kmsg.AddPartitionsToTxnRequest{Transactions: []kmsg.AddPartitionsToTxnRequestTransaction{
				{TransactionalID: unknown, Topics: []kmsg.AddPartitionsToTxnRequestTransactionTopic{{Topic: topic, Partitions: []int32{0}}}},
			}}
		}},
		{name: "add offsets", max: 4, grants: []string{useID, useID + readGroup},
			build: func(*side, int16) kmsg.Request {
				return &kmsg.AddOffsetsToTxnRequest{TransactionalID: unknown, Group: group}
			}},
		{name: "offsets", max: 5, grants: []string{useID, useID + readGroup, useID + readGroup + ", read topic " + topic}, build: func(*side, int16) kmsg.Request {
			return &kmsg.TxnOffsetCommitRequest{TransactionalID: unknown, Group: group, Generation: -1, Topics: []kmsg.TxnOffsetCommitRequestTopic{
				{Topic: topic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{LeaderEpoch: -1}}},
			}}
		}},
		{name: "end", max: 5, grants: []string{useID},
			build: func(*side, int16) kmsg.Request { return &kmsg.EndTxnRequest{TransactionalID: unknown} }},
		{name: "markers", min: 1, max: 1, grants: []string{"alter cluster", "cluster_action cluster"}, build: func(*side, int16) kmsg.Request {
			return &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{
				{Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: topic, Partitions: []int32{9}}}},
			}}
		}},
	}}
}
