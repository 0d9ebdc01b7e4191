package watchdog

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/health/problem"
)

// This file has what the watchdog knows about single APIs.

// request describes a request of any API.
type request struct {
	op   operation
	name string // of its group or transaction
	// prompt is true if a working gateway responds within seconds.
	prompt  bool
	maxWait time.Duration // for records
}

func classify(req kmsg.Request) request {
	switch req := req.(type) {
	case *kmsg.ProduceRequest:
		return request{op: opProduce, prompt: true}
	case *kmsg.FetchRequest:
		return fetchRequest(req.MaxWaitMillis)
	case *kmsg.ShareFetchRequest:
		return fetchRequest(req.MaxWaitMillis)
	case *kmsg.ShareAcknowledgeRequest:
		return fetchRequest(0)
	case *kmsg.ListOffsetsRequest:
		return request{op: opListOffsets, prompt: true}
	case *kmsg.JoinGroupRequest:
		return request{op: opGroups, name: req.Group}
	case *kmsg.SyncGroupRequest:
		return request{op: opGroups, name: req.Group}
	case *kmsg.HeartbeatRequest:
		return request{op: opGroups, name: req.Group, prompt: true}
	case *kmsg.ConsumerGroupHeartbeatRequest:
		return request{op: opGroups, name: req.Group, prompt: true}
	case *kmsg.StreamsGroupHeartbeatRequest:
		return request{op: opGroups, name: req.Group, prompt: true}
	case *kmsg.OffsetCommitRequest:
		return request{op: opGroups, name: req.Group, prompt: true}
	case *kmsg.OffsetFetchRequest:
		return request{op: opGroups, name: req.Group, prompt: true}
	case *kmsg.ShareGroupHeartbeatRequest:
		return request{op: opGroups, name: req.GroupID, prompt: true}
	case *kmsg.AddPartitionsToTxnRequest:
		return request{op: opTransactions, name: req.TransactionalID, prompt: true}
	case *kmsg.AddOffsetsToTxnRequest:
		return request{op: opTransactions, name: req.TransactionalID, prompt: true}
	case *kmsg.TxnOffsetCommitRequest:
		return request{op: opTransactions, name: req.TransactionalID, prompt: true}
	case *kmsg.EndTxnRequest:
		return request{op: opTransactions, name: req.TransactionalID, prompt: true}
	case *kmsg.InitProducerIDRequest:
		if req.TransactionalID == nil { // it needs no coordinator
			return request{op: opProduce, prompt: true}
		}
		return request{op: opTransactions, name: *req.TransactionalID, prompt: true}
	case *kmsg.MetadataRequest, *kmsg.FindCoordinatorRequest:
		return request{op: opOtherRequests, prompt: true}
	}
	return request{op: opOtherRequests}
}

func fetchRequest(maxWaitMillis int32) request {
	maxWait := max(millis(maxWaitMillis), 0)
	return request{op: opFetch, prompt: maxWait <= overdueTime, maxWait: maxWait}
}

func millis(n int32) time.Duration { return time.Duration(n) * time.Millisecond }

func expectsResponse(req kmsg.Request) bool {
	produce, ok := req.(*kmsg.ProduceRequest)
	return !ok || produce.Acks != 0
}

// part is one partition of a request or response. It can also be the result of a response as a whole, and then has
// only a code and a message.
type part struct {
	topic   string
	topicID [16]byte
	index   int32
	code    int16
	message string
}

// eachRequested visits the partitions whose records a request is about.
func eachRequested(req kmsg.Request, visit func(part)) {
	switch req := req.(type) {
	case *kmsg.ProduceRequest:
		for _, t := range req.Topics {
			for _, p := range t.Partitions {
				visit(part{topic: t.Topic, topicID: t.TopicID, index: p.Partition})
			}
		}
	case *kmsg.FetchRequest:
		for _, t := range req.Topics {
			for _, p := range t.Partitions {
				visit(part{topic: t.Topic, topicID: t.TopicID, index: p.Partition})
			}
		}
	case *kmsg.ShareFetchRequest:
		for _, t := range req.Topics {
			for _, p := range t.Partitions {
				visit(part{topicID: t.TopicID, index: p.Partition})
			}
		}
	case *kmsg.ListOffsetsRequest:
		for _, t := range req.Topics {
			for _, p := range t.Partitions {
				visit(part{topic: t.Topic, index: p.Partition})
			}
		}
	}
}

// eachAnswered visits the partitions in the response to a request about records. It returns the result of the response
// as a whole, apart from those partitions.
func eachAnswered(e *problem.Exchange, visit func(part)) (rest part) {
	switch resp := e.Response.(type) {
	case *kmsg.ProduceResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				visit(part{topic: t.Topic, topicID: t.TopicID, index: p.Partition, code: p.ErrorCode, message: orEmpty(p.ErrorMessage)})
			}
		}
		return part{}
	case *kmsg.FetchResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				visit(part{topic: t.Topic, topicID: t.TopicID, index: p.Partition, code: p.ErrorCode})
			}
		}
		return part{code: resp.ErrorCode}
	case *kmsg.ShareFetchResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				visit(part{topicID: t.TopicID, index: p.Partition, code: p.ErrorCode, message: orEmpty(p.ErrorMessage)})
			}
		}
		return part{code: resp.ErrorCode, message: orEmpty(resp.ErrorMessage)}
	case *kmsg.ShareAcknowledgeResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				visit(part{topicID: t.TopicID, index: p.Partition, code: p.ErrorCode, message: orEmpty(p.ErrorMessage)})
			}
		}
		return part{code: resp.ErrorCode, message: orEmpty(resp.ErrorMessage)}
	case *kmsg.ListOffsetsResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				visit(part{topic: t.Topic, index: p.Partition, code: p.ErrorCode})
			}
		}
		return part{}
	case *kmsg.ConsumerGroupHeartbeatResponse:
		return part{code: resp.ErrorCode, message: orEmpty(resp.ErrorMessage)}
	case *kmsg.ShareGroupHeartbeatResponse:
		return part{code: resp.ErrorCode, message: orEmpty(resp.ErrorMessage)}
	case *kmsg.StreamsGroupHeartbeatResponse:
		return part{code: resp.ErrorCode, message: orEmpty(resp.ErrorMessage)}
	}
	return part{code: e.Code}
}

func orEmpty(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
