package browse

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/protocol"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
)

// fetchVersion is the last version of Fetch that identifies topics by name, so a plugin need not look up a topic ID.
const fetchVersion = 12

// ErrRefused reports a Fetch response with an error that a retry will not cure.
var ErrRefused = errors.New("the Fetch request was refused")

// Consumer is a Fetcher that calls the Fetch handler as a client would, so the records pass
// through the middleware and record filters of plugins. It belongs to no group, and acts as the
// user of the context. Without one it is anonymous, and has no permission except to read its topic.
type Consumer struct {
	Handler handler.Handler
	Topic   backend.Topic
	// Leaders is nil if this gateway is the only active one.
	Leaders *Leaders
}

// Fetch implements Fetcher.
func (c Consumer) Fetch(ctx context.Context, partition int32, offset int64, maxBytes int32) (_ []byte, err error) {
	req := request{c.Topic.Name, backend.Partition{Topic: c.Topic.ID, Index: partition}, offset, maxBytes}
	var resp response
	if c.Leaders == nil {
		resp = req.serve(ctx, c.Handler)
	} else if resp, err = c.Leaders.fetch(ctx, req); err != nil {
		return nil, err
	}
	switch {
	case resp.Failure != nil:
		return nil, cmp.Or[error](ctx.Err(), &HandlerError{resp.Failure.Err()})
	case resp.Code != 0:
		return nil, errorOf(ctx, resp.Code)
	}
	return resp.Batches, nil
}

// request is a fetch of one partition. It and its response can travel between gateways.
type request struct {
	Topic     string
	Partition backend.Partition
	Offset    int64
	MaxBytes  int32
}

type response struct {
	Batches []byte
	Code    int16
	Failure *peer.Error // of the handler
}

func (r request) serve(ctx context.Context, fetch handler.Handler) response {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = r.Partition.Index, r.Offset, r.MaxBytes
	req := kmsg.NewPtrFetchRequest()
	protocol.FailAtUnreadable(req)
	spec := fetch.Spec()
	req.Version, req.ReplicaID, req.MaxBytes = max(spec.Min, min(fetchVersion, spec.Max)), -1, r.MaxBytes
	req.Topics = []kmsg.FetchRequestTopic{{Topic: r.Topic, TopicID: r.Partition.Topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	call := handler.Call{
		ClientID: viewer.Listener, Host: "/0.0.0.0", Principal: security.Anonymous,
		Listener: handler.Listener{Name: viewer.Listener, Protocol: "PLAINTEXT"}, Access: readOnly(r.Topic),
	}
	if user := viewer.From(ctx); user != nil {
		call.Host, call.Principal, call.Access = "/"+user.Who.Host, user.Who.Principal, user
	}
	untyped, err := fetch.Handle(ctx, call, req)
	resp, _ := untyped.(*kmsg.FetchResponse)
	switch {
	case err != nil:
		return response{Failure: peer.NewError(err)}
	case resp == nil:
		return response{}
	case resp.ErrorCode != 0 || len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0:
		return response{Code: resp.ErrorCode}
	}
	result := &resp.Topics[0].Partitions[0]
	return response{Batches: result.RecordBatches, Code: result.ErrorCode}
}

// HandlerError is a failure that would close a client's connection. Its message leaves out the
// cause, because the error of a record filter may quote a record that the filter hides.
type HandlerError struct{ Cause error }

func (*HandlerError) Error() string { return "the Fetch handler or one of its plugins failed" }

func errorOf(ctx context.Context, code int16) error {
	kafka := kerr.TypedErrorForCode(code)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case kafka == kerr.CorruptMessage, kafka == kerr.KafkaStorageError:
		return fmt.Errorf("%w: Fetch returned %s", record.ErrCorrupt, protocol.ErrorName(kafka))
	case kafka == kerr.OffsetOutOfRange:
		return backend.ErrOffsetOutOfRange
	case kafka == kerr.UnknownTopicOrPartition, kafka == kerr.UnknownTopicID:
		return backend.ErrUnknownTopic
	case kafka.Retriable:
		return fmt.Errorf("%w: Fetch returned %s", backend.ErrUnavailable, protocol.ErrorName(kafka))
	}
	return fmt.Errorf("%w with %s", ErrRefused, protocol.ErrorName(kafka))
}

// readOnly allows reading one topic. A filter that unmasks records for callers with some
// other permission therefore masks them here.
type readOnly string

func (topic readOnly) Authorize(_ context.Context, op kmsg.ACLOperation, on security.Resource, _ bool) bool {
	return (op == kmsg.ACLOperationRead || op == kmsg.ACLOperationDescribe) && on == security.Resource{Type: kmsg.ACLResourceTypeTopic, Name: string(topic)}
}

func (readOnly) AuthorizeAny(context.Context, kmsg.ACLOperation, kmsg.ACLResourceType) bool {
	return false
}
