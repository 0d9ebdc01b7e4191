// Package dispatchtest provides handlers for testing the dispatcher and the
// server. Each serves a real API, mostly with a function that the test
// supplies. Together they cover both policies for malformed requests, flexible and non-flexible
// versions, a response to unsupported versions, messages that carry records, and requests without a
// response.
//
// This package is for the tests of this repository. To test a handler, use package handlertest.
package dispatchtest

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/guard"
	"github.com/iggykafka/gateway/core/handler"
)

// Each handler below declares its request schema with guard.Body, whose arguments are the first
// flexible version and then the fields in wire order. handler.New takes the lowest and highest
// version, the schema, and a policy that says whether a malformed request gets an error response or
// closes the connection.

// Func handles the requests of one API. Q is the request type, and R the response type.
type Func[Q, R any] func(context.Context, handler.Call, Q) (R, error)

// ApiVersions serves versions 0 to 4 of API 18 by listing the APIs that are served. For other
// versions it responds as Kafka does: in version 0, with UNSUPPORTED_VERSION
// and only its own version range.
func ApiVersions() handler.Handler {
	schema := guard.Body(3, guard.String().Since(3), guard.String().Since(3))
	policy := handler.InvalidRequest(func(r *kmsg.ApiVersionsResponse, code int16) { r.ErrorCode = code })
	unsupported := func(call handler.Call) kmsg.Response {
		r := kmsg.NewPtrApiVersionsResponse()
		r.ErrorCode = kerr.UnsupportedVersion.Code
		for _, api := range call.APIs {
			if api.Key == r.Key() {
				r.ApiKeys = append(r.ApiKeys, toAPIKey(api))
			}
		}
		return r
	}
	return handler.New(0, 4, schema, policy, apiVersions, handler.Unsupported(unsupported))
}

func apiVersions(_ context.Context, call handler.Call, _ *kmsg.ApiVersionsRequest) (*kmsg.ApiVersionsResponse, error) {
	r := kmsg.NewPtrApiVersionsResponse()
	for _, api := range call.APIs {
		r.ApiKeys = append(r.ApiKeys, toAPIKey(api))
	}
	return r, nil
}

func toAPIKey(api handler.Range) kmsg.ApiVersionsResponseApiKey {
	return kmsg.ApiVersionsResponseApiKey{ApiKey: api.Key, MinVersion: api.Min, MaxVersion: api.Max}
}

// Heartbeat serves versions 0 to 4 of API 12. With a nil fn, every request
// succeeds.
func Heartbeat(fn Func[*kmsg.HeartbeatRequest, *kmsg.HeartbeatResponse]) handler.Handler {
	schema := guard.Body(4, guard.String(), guard.Int32(), guard.String(),
		guard.String().Since(3).NullableSince(3))
	policy := handler.InvalidRequest(func(r *kmsg.HeartbeatResponse, code int16) { r.ErrorCode = code })
	if fn == nil {
		fn = func(context.Context, handler.Call, *kmsg.HeartbeatRequest) (*kmsg.HeartbeatResponse, error) {
			return kmsg.NewPtrHeartbeatResponse(), nil
		}
	}
	return handler.New(0, 4, schema, policy, fn)
}

// DescribeGroups serves versions 0 to 6 of API 15. A malformed body closes the
// connection.
func DescribeGroups(fn Func[*kmsg.DescribeGroupsRequest, *kmsg.DescribeGroupsResponse]) handler.Handler {
	schema := guard.Body(5, guard.Array[string](guard.String()), guard.Bool().Since(3))
	return handler.New(0, 6, schema, handler.CloseConnection, fn)
}

// Produce serves versions 3 to 11 of API 0, and sends no response for acks=0.
// As each partition's base offset, it returns the size of its records in bytes.
func Produce() handler.Handler {
	schema := guard.Body(9, guard.String().Nullable(), guard.Int16(), guard.Int32(),
		guard.Array[kmsg.ProduceRequestTopic](guard.String(),
			guard.Array[kmsg.ProduceRequestTopicPartition](guard.Int32(), guard.Bytes().Nullable())))
	// AdvertiseFrom(0) makes ApiVersions list versions from 0, although they are served only from 3.
	return handler.New(3, 11, schema, handler.CloseConnection, produce, handler.AdvertiseFrom(0))
}

func produce(_ context.Context, _ handler.Call, req *kmsg.ProduceRequest) (*kmsg.ProduceResponse, error) {
	if req.Acks == 0 {
		return nil, nil
	}
	resp := kmsg.NewPtrProduceResponse()
	for _, t := range req.Topics {
		topic := kmsg.NewProduceResponseTopic()
		topic.Topic = t.Topic
		for _, p := range t.Partitions {
			partition := kmsg.NewProduceResponseTopicPartition()
			partition.Partition = p.Partition
			partition.BaseOffset = int64(len(p.Records))
			topic.Partitions = append(topic.Partitions, partition)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp, nil
}

// Fetch serves versions 4 to 11 of API 1. Its response has one partition, with
// the bytes that records returns.
func Fetch(records func(context.Context, handler.Call, *kmsg.FetchRequest) ([]byte, error)) handler.Handler {
	schema := guard.Body(12, guard.Int32(), guard.Int32(), guard.Int32(), guard.Int32(), guard.Int8(),
		guard.Int32().Since(7), guard.Int32().Since(7),
		guard.Array[kmsg.FetchRequestTopic](guard.String(),
			guard.Array[kmsg.FetchRequestTopicPartition](guard.Int32(), guard.Int32().Since(9), guard.Int64(),
				guard.Int64().Since(5), guard.Int32())),
		guard.Array[kmsg.FetchRequestForgottenTopic](guard.String(), guard.Array[int32](guard.Int32())).Since(7),
		guard.String().Since(11))
	fn := func(ctx context.Context, call handler.Call, req *kmsg.FetchRequest) (*kmsg.FetchResponse, error) {
		bytes, err := records(ctx, call, req)
		if err != nil {
			return nil, err
		}
		partition := kmsg.NewFetchResponseTopicPartition()
		partition.RecordBatches = bytes
		topic := kmsg.NewFetchResponseTopic()
		topic.Topic = "t"
		topic.Partitions = append(topic.Partitions, partition)
		resp := kmsg.NewPtrFetchResponse()
		resp.Topics = append(resp.Topics, topic)
		return resp, nil
	}
	// Sized estimates the encoded response in bytes. Parts names the fields that are sent without
	// copying.
	return handler.New(4, 11, schema, handler.CloseConnection, fn, handler.Sized(fetchSize), handler.Parts(fetchParts))
}

func fetchSize(r *kmsg.FetchResponse) int {
	size := 1 << 10 // an allowance for everything but the records
	fetchParts(r, func(records *[]byte) { size += len(*records) })
	return size
}

func fetchParts(r *kmsg.FetchResponse, each func(*[]byte)) {
	for _, t := range r.Topics {
		for i := range t.Partitions {
			each(&t.Partitions[i].RecordBatches)
		}
	}
}
