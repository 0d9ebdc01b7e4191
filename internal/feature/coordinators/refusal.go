package coordinators

import (
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// refusal builds the response of a gateway that hosts no coordinator.
type refusal struct {
	code     int16
	listCode int16 // for ListGroups and ListTransactions
	reserve  func(bytes int64) error
	err      error // of reserve; the response is then incomplete
}

// each returns a result with Kafka's defaults for every part of a request, as fill completes it.
func each[From, To any, P interface {
	*To
	Default()
}](r *refusal, parts []From, fill func(From, P)) []To {
	if len(parts) == 0 || r.err != nil {
		return nil
	}
	size := int64(reflect.TypeFor[To]().Size()) // #nosec G115 -- the size of a struct
	if r.err = r.reserve(2 * size * int64(len(parts))); r.err != nil {
		return nil
	}
	results := make([]To, len(parts))
	for i, part := range parts {
		P(&results[i]).Default()
		fill(part, &results[i])
	}
	return results
}

// response returns nil for an API that needs no coordinator. It fills the fields of all versions,
// because the codec writes only those of the request's.
func (r *refusal) response(request kmsg.Request) kmsg.Response {
	response := request.ResponseKind()
	if r.members(response) || r.groups(request, response) || r.offsets(request, response) || r.transactions(request, response) {
		return response
	}
	return nil
}

// members fills the responses to the members of a group.
func (r *refusal) members(response kmsg.Response) bool {
	switch resp := response.(type) {
	case *kmsg.SyncGroupResponse:
		resp.ErrorCode = r.code
	case *kmsg.HeartbeatResponse:
		resp.ErrorCode = r.code
	case *kmsg.LeaveGroupResponse:
		resp.ErrorCode = r.code
	case *kmsg.ConsumerGroupHeartbeatResponse:
		resp.ErrorCode = r.code
	case *kmsg.ShareGroupHeartbeatResponse:
		resp.ErrorCode = r.code
	case *kmsg.StreamsGroupHeartbeatResponse:
		resp.ErrorCode = r.code
	case *kmsg.JoinGroupResponse:
		resp.ErrorCode = r.code
	default:
		return false
	}
	return true
}

// groups fills the responses that list, describe or delete groups.
func (r *refusal) groups(request kmsg.Request, response kmsg.Response) bool {
	switch req := request.(type) {
	case *kmsg.ListGroupsRequest:
		response.(*kmsg.ListGroupsResponse).ErrorCode = r.listCode
	case *kmsg.DescribeGroupsRequest:
		response.(*kmsg.DescribeGroupsResponse).Groups = each(r, req.Groups, func(id string, g *kmsg.DescribeGroupsResponseGroup) {
			g.Group, g.ErrorCode = id, r.code
		})
	case *kmsg.ConsumerGroupDescribeRequest:
		response.(*kmsg.ConsumerGroupDescribeResponse).Groups = each(r, req.Groups, func(id string, g *kmsg.ConsumerGroupDescribeResponseGroup) {
			g.Group, g.ErrorCode = id, r.code
		})
	case *kmsg.ShareGroupDescribeRequest:
		response.(*kmsg.ShareGroupDescribeResponse).Groups = each(r, req.GroupIDs, func(id string, g *kmsg.ShareGroupDescribeResponseGroup) {
			g.GroupID, g.ErrorCode = id, r.code
		})
	case *kmsg.StreamsGroupDescribeRequest:
		response.(*kmsg.StreamsGroupDescribeResponse).Groups = each(r, req.Groups, func(id string, g *kmsg.StreamsGroupDescribeResponseGroup) {
			g.Group, g.ErrorCode = id, r.code
		})
	case *kmsg.DeleteGroupsRequest:
		response.(*kmsg.DeleteGroupsResponse).Groups = each(r, req.Groups, func(id string, g *kmsg.DeleteGroupsResponseGroup) {
			g.Group, g.ErrorCode = id, r.code
		})
	default:
		return false
	}
	return true
}

// offsets fills the responses about a group's offsets.
func (r *refusal) offsets(request kmsg.Request, response kmsg.Response) bool {
	switch req := request.(type) {
	case *kmsg.OffsetCommitRequest:
		response.(*kmsg.OffsetCommitResponse).Topics = each(r, req.Topics, r.committedTopic)
	case *kmsg.OffsetFetchRequest:
		resp := response.(*kmsg.OffsetFetchResponse)
		resp.ErrorCode = r.code
		if req.Version < 2 { // it has no error code but those of the partitions
			resp.Topics = each(r, req.Topics, r.fetchedTopic)
		}
		resp.Groups = each(r, req.Groups, func(from kmsg.OffsetFetchRequestGroup, g *kmsg.OffsetFetchResponseGroup) {
			g.Group, g.ErrorCode = from.Group, r.code
		})
	case *kmsg.OffsetDeleteRequest:
		response.(*kmsg.OffsetDeleteResponse).ErrorCode = r.code
	case *kmsg.DescribeShareGroupOffsetsRequest:
		response.(*kmsg.DescribeShareGroupOffsetsResponse).Groups = each(r, req.Groups,
			func(from kmsg.DescribeShareGroupOffsetsRequestGroup, g *kmsg.DescribeShareGroupOffsetsResponseGroup) {
				g.GroupID, g.ErrorCode = from.GroupID, r.code
			})
	case *kmsg.AlterShareGroupOffsetsRequest:
		response.(*kmsg.AlterShareGroupOffsetsResponse).ErrorCode = r.code
	case *kmsg.DeleteShareGroupOffsetsRequest:
		response.(*kmsg.DeleteShareGroupOffsetsResponse).ErrorCode = r.code
	default:
		return false
	}
	return true
}

func (r *refusal) committedTopic(from kmsg.OffsetCommitRequestTopic, t *kmsg.OffsetCommitResponseTopic) {
	t.Topic, t.TopicID = from.Topic, from.TopicID
	t.Partitions = each(r, from.Partitions, func(from kmsg.OffsetCommitRequestTopicPartition, p *kmsg.OffsetCommitResponseTopicPartition) {
		p.Partition, p.ErrorCode = from.Partition, r.code
	})
}

func (r *refusal) fetchedTopic(from kmsg.OffsetFetchRequestTopic, t *kmsg.OffsetFetchResponseTopic) {
	t.Topic = from.Topic
	t.Partitions = each(r, from.Partitions, func(index int32, p *kmsg.OffsetFetchResponseTopicPartition) {
		p.Partition, p.Offset, p.Metadata, p.ErrorCode = index, -1, new(""), r.code
	})
}

// transactions fills the responses of the transaction coordinator.
func (r *refusal) transactions(request kmsg.Request, response kmsg.Response) bool {
	switch req := request.(type) {
	case *kmsg.InitProducerIDRequest:
		resp := response.(*kmsg.InitProducerIDResponse)
		resp.ErrorCode, resp.ProducerID, resp.ProducerEpoch = r.code, -1, -1
	case *kmsg.AddPartitionsToTxnRequest:
		resp := response.(*kmsg.AddPartitionsToTxnResponse)
		resp.Topics, resp.Transactions = each(r, req.Topics, r.addedTopic), each(r, req.Transactions, r.addedTransaction)
	case *kmsg.AddOffsetsToTxnRequest:
		response.(*kmsg.AddOffsetsToTxnResponse).ErrorCode = r.code
	case *kmsg.TxnOffsetCommitRequest:
		response.(*kmsg.TxnOffsetCommitResponse).Topics = each(r, req.Topics, r.pendingTopic)
	case *kmsg.EndTxnRequest:
		response.(*kmsg.EndTxnResponse).ErrorCode = r.code
	case *kmsg.ListTransactionsRequest:
		response.(*kmsg.ListTransactionsResponse).ErrorCode = r.listCode
	case *kmsg.DescribeTransactionsRequest:
		response.(*kmsg.DescribeTransactionsResponse).TransactionStates = each(r, req.TransactionalIDs,
			func(id string, s *kmsg.DescribeTransactionsResponseTransactionState) {
				s.TransactionalID, s.ErrorCode = id, r.code
			})
	default:
		return false
	}
	return true
}

func (r *refusal) addedTopic(from kmsg.AddPartitionsToTxnRequestTopic, t *kmsg.AddPartitionsToTxnResponseTopic) {
	t.Topic = from.Topic
	t.Partitions = each(r, from.Partitions, func(index int32, p *kmsg.AddPartitionsToTxnResponseTopicPartition) {
		p.Partition, p.ErrorCode = index, r.code
	})
}

func (r *refusal) addedTransaction(from kmsg.AddPartitionsToTxnRequestTransaction, txn *kmsg.AddPartitionsToTxnResponseTransaction) {
	txn.TransactionalID = from.TransactionalID
	txn.Topics = each(r, from.Topics, func(from kmsg.AddPartitionsToTxnRequestTransactionTopic, t *kmsg.AddPartitionsToTxnResponseTransactionTopic) {
		t.Topic = from.Topic
		t.Partitions = each(r, from.Partitions, func(index int32, p *kmsg.AddPartitionsToTxnResponseTransactionTopicPartition) {
			p.Partition, p.ErrorCode = index, r.code
		})
	})
}

func (r *refusal) pendingTopic(from kmsg.TxnOffsetCommitRequestTopic, t *kmsg.TxnOffsetCommitResponseTopic) {
	t.Topic, t.TopicID = from.Topic, from.TopicID
	t.Partitions = each(r, from.Partitions, func(from kmsg.TxnOffsetCommitRequestTopicPartition, p *kmsg.TxnOffsetCommitResponseTopicPartition) {
		p.Partition, p.ErrorCode = from.Partition, r.code
	})
}
