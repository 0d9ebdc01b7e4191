package browse

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/security"
)

const (
	// caller is the client ID and the listener name of the requests. A dot is not valid in the
	// name of a configured listener, so no plugin takes this for a listener that it trusts.
	caller = "admin.console"
	// fetchVersion is the last version that names topics, and so needs no lookup in a plugin.
	fetchVersion = 12
)

// ErrRefused reports a Fetch response with an error that a retry will not cure.
var ErrRefused = errors.New("the Fetch request was refused")

// Consumer is a Fetcher that calls the Fetch handler as a client would, so the records pass
// through the middleware and record filters of plugins. It is anonymous, belongs to no group,
// and has no permission except to read its topic.
type Consumer struct {
	Handler handler.Handler
	Topic   backend.Topic
}

// Fetch implements Fetcher.
func (c Consumer) Fetch(ctx context.Context, partition int32, offset int64, maxBytes int32) ([]byte, error) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, offset, maxBytes
	req := kmsg.NewPtrFetchRequest()
	spec := c.Handler.Spec()
	req.Version, req.ReplicaID, req.MaxBytes = max(spec.Min, min(fetchVersion, spec.Max)), -1, maxBytes
	req.Topics = []kmsg.FetchRequestTopic{{Topic: c.Topic.Name, TopicID: c.Topic.ID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	call := handler.Call{
		ClientID: caller, Host: "/0.0.0.0", Principal: security.Anonymous,
		Listener: handler.Listener{Name: caller, Protocol: "PLAINTEXT"}, Access: readOnly(c.Topic.Name),
	}
	untyped, err := c.Handler.Handle(ctx, call, req)
	if err != nil {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		return nil, &HandlerError{err}
	}
	resp, _ := untyped.(*kmsg.FetchResponse)
	switch {
	case resp == nil:
		return nil, nil
	case resp.ErrorCode != 0:
		return nil, errorOf(ctx, resp.ErrorCode)
	case len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0:
		return nil, nil
	}
	result := &resp.Topics[0].Partitions[0]
	if result.ErrorCode != 0 {
		return nil, errorOf(ctx, result.ErrorCode)
	}
	return result.RecordBatches, nil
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
		return fmt.Errorf("%w: Fetch returned %s", record.ErrCorrupt, kafka.Message)
	case kafka == kerr.OffsetOutOfRange:
		return backend.ErrOffsetOutOfRange
	case kafka == kerr.UnknownTopicOrPartition, kafka == kerr.UnknownTopicID:
		return backend.ErrUnknownTopic
	case kafka.Retriable:
		return fmt.Errorf("%w: Fetch returned %s", backend.ErrUnavailable, kafka.Message)
	}
	return fmt.Errorf("%w with %s", ErrRefused, kafka.Message)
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
