package plugin

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/errcode"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/health/cause"
	"github.com/iggykafka/gateway/internal/requests/filtermem"
	"github.com/iggykafka/gateway/internal/requests/grace"
)

const (
	// produceTimeout bounds the filtering of one Produce request.
	produceTimeout = 30 * time.Second
	// maxListed is how many rejected records one response lists, and maxReason is the length
	// in bytes to which each reason is cut.
	maxListed = 1000
	maxReason = 500
)

// partitionKey names a partition in a Produce request or response of any version.
type partitionKey struct {
	topic     string
	topicID   [16]byte
	partition int32
}

// failure is the result of a partition whose batch does not pass the filter.
type failure struct {
	code    int16
	message string
	records []kmsg.ProduceResponseTopicPartitionErrorRecord
}

// Retry returns the error with which a [Filter] says that it cannot decide yet. On produce, the
// record's batch fails with the retriable NOT_ENOUGH_REPLICAS and the formatted reason, and the
// request's other partitions go on. On fetch, it closes the connection like any other error.
// If that lasts, `cluster health` shows the reason, which should therefore not quote the record.
func Retry(format string, args ...any) error { return &postponement{fmt.Errorf(format, args...)} }

// postponement is the error that [Retry] returns.
type postponement struct{ error }

// produce filters the batches of a request before the handler sees them.
//
// A partition that fails stays in the request, but without records. The handler refuses it
// and stores nothing, so the producer's sequence does not advance, as after any other
// INVALID_RECORD. The handler's earlier checks, such as authorization, keep their priority.
func (f *filter) produce(
	ctx context.Context, call handler.Call, req *kmsg.ProduceRequest, next Next[*kmsg.ProduceResponse],
) (*kmsg.ProduceResponse, error) {
	failures, err := f.filterRequest(ctx, call, req)
	if err != nil {
		return nil, err
	}
	resp, err := next(ctx)
	if len(failures) == 0 {
		return resp, err
	}
	// With acks=0 there is no response, and a failure closes the connection. Give the filter's reason for that,
	// instead of the handler's complaint about missing records.
	_, refused := errors.AsType[*handler.Refusal](err)
	noResponse := err == nil && resp == nil
	if refused || noResponse {
		for _, failed := range failures { // one reason is enough to close the connection
			return nil, &handler.Refusal{Err: fmt.Errorf("produce with acks=0: %s", failed.message)}
		}
	}
	if err == nil {
		report(failures, resp)
	}
	return resp, err
}

// report replaces the handler's complaints about missing records with the real reasons.
func report(failures map[partitionKey]*failure, resp *kmsg.ProduceResponse) {
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			failed := failures[partitionKey{t.Topic, t.TopicID, p.Partition}]
			if failed != nil && (p.ErrorCode == 0 || p.ErrorCode == kerr.InvalidRecord.Code) {
				p.ErrorCode, p.ErrorMessage, p.ErrorRecords = failed.code, &failed.message, failed.records
			}
		}
	}
}

// produceRun is the state of filtering one request.
type produceRun struct {
	*filter
	call     handler.Call
	listed   int  // how many rejected records the failures list
	changed  bool // the request holds the copy of a changed batch
	failures map[partitionKey]*failure
}

// filterRequest replaces the batches of filtered topics, and returns the partitions that failed.
func (f *filter) filterRequest(ctx context.Context, call handler.Call, req *kmsg.ProduceRequest) (map[partitionKey]*failure, error) {
	// Like the handler, go on if the client has disconnected: with acks=0 that is normal. Such a request
	// may also use the rest of its grace period.
	ctx, cancel := grace.WithTimeout(context.WithoutCancel(ctx), produceTimeout)
	defer cancel()
	run := produceRun{filter: f, call: call}
	for i := range req.Topics {
		t := &req.Topics[i]
		name, filtered, err := f.match(ctx, req.Version, t.Topic, t.TopicID)
		switch {
		case err != nil:
			run.failTopic(t, &failure{code: errcode.ForPartition(err), message: "The topic could not be looked up."})
		case !filtered:
			for j := range t.Partitions {
				run.forget(t, &t.Partitions[j])
			}
		case !call.AllowedUnaudited(ctx, kmsg.ACLOperationWrite, kmsg.ACLResourceTypeTopic, name): // the handler audits it
			run.failTopic(t, &failure{code: kerr.TopicAuthorizationFailed.Code, message: "Not authorized to write to the topic."})
		default:
			if err := run.filterTopic(ctx, name, t); err != nil {
				return nil, err
			}
		}
	}
	return run.failures, nil
}

func (r *produceRun) failTopic(t *kmsg.ProduceRequestTopic, failed *failure) {
	for i := range t.Partitions {
		r.fail(t, &t.Partitions[i], failed)
	}
}

func (r *produceRun) fail(t *kmsg.ProduceRequestTopic, p *kmsg.ProduceRequestTopicPartition, failed *failure) {
	if r.failures == nil {
		r.failures = map[partitionKey]*failure{}
	}
	p.Records, r.failures[partitionKey{t.Topic, t.TopicID, p.Partition}] = nil, failed
}

// forget removes an earlier failure. If a request repeats a partition, its last entry counts.
func (r *produceRun) forget(t *kmsg.ProduceRequestTopic, p *kmsg.ProduceRequestTopicPartition) {
	delete(r.failures, partitionKey{t.Topic, t.TopicID, p.Partition})
}

func (r *produceRun) filterTopic(ctx context.Context, name string, t *kmsg.ProduceRequestTopic) error {
	editor := newEditor(r.call, r.Produce)
	defer editor.close()
	editor.produced = true
	for i := range t.Partitions {
		p := &t.Partitions[i]
		r.forget(t, p)
		failed, err := r.filterPartition(ctx, editor, name, p)
		if errors.Is(err, filtermem.ErrNeverFits) {
			editor.close() // the next batch starts with empty buffers
			failed = r.beyondBudget()
		} else if err != nil {
			return err
		}
		if failed != nil {
			r.fail(t, p, failed)
		}
	}
	return nil
}

// beyondBudget returns the failure for a batch that cannot be filtered, because the request would then need more than
// the whole memory budget.
func (r *produceRun) beyondBudget() *failure {
	if r.changed { // the request also holds changed copies of earlier batches, so a retry without those may fit
		return &failure{code: kerr.NotEnoughReplicas.Code, message: "The filtered batches of the request together exceed the gateway's memory_budget."}
	}
	return &failure{code: kerr.MessageTooLarge.Code, message: "Filtering the uncompressed record batch needs more than the gateway's memory_budget."}
}

// filterPartition replaces the partition's batch with the filtered one, or returns why it fails.
func (r *produceRun) filterPartition(ctx context.Context, editor *editor, topic string, p *kmsg.ProduceRequestTopicPartition) (*failure, error) {
	batch, err := onlyBatch(p.Records)
	if err != nil {
		return invalid(err), nil
	}
	var failed *failure
	edited, err := editor.edit(ctx, topic, p.Partition, batch, func(index int32, reason error) {
		r.rejected.produce.Inc()
		if failed == nil {
			rejected, _ := errors.AsType[*rejection](reason)
			r.rejections.add(r.call, topic, p.Partition, rejected)
			failed = &failure{code: kerr.InvalidRecord.Code, message: fmt.Sprintf("Plugin %s rejected record %d: %s", r.plugin, index, shorten(reason))}
		}
		if r.listed < maxListed {
			r.listed++
			listed := kmsg.NewProduceResponseTopicPartitionErrorRecord()
			listed.RelativeOffset, listed.ErrorMessage = index, kmsg.StringPtr(shorten(reason))
			failed.records = append(failed.records, listed)
		}
	})
	if bad, ok := errors.AsType[badBatch](err); ok {
		return invalid(bad.error), nil
	}
	if later, ok := errors.AsType[*postponement](err); ok {
		if failed != nil { // after a rejection, a retry is useless
			return failed, nil
		}
		cause.Note(ctx, fmt.Errorf("plugin %s: %w", r.plugin, cause.Full(later.error)))
		return &failure{code: kerr.NotEnoughReplicas.Code, message: fmt.Sprintf("Plugin %s: %s", r.plugin, shorten(later))}, nil
	}
	if errors.Is(err, errListedEnough) {
		return failed, nil
	}
	if err != nil || failed != nil || edited == nil {
		return failed, err
	}
	if err := editor.reserveForRequest(ctx, int64(len(edited))); err != nil {
		return nil, err
	}
	p.Records = bytes.Clone(edited)
	r.changed = true
	return nil, nil
}

// onlyBatch returns the one batch that a producer may send for a partition. As in Kafka,
// trailing bytes that are not a whole batch are ignored.
func onlyBatch(records []byte) (record.Batch, error) {
	batch, rest, err := record.Parse(records)
	if err != nil {
		return batch, err
	}
	if batch.Control() {
		return batch, fmt.Errorf("%w: clients may not write control batches", record.ErrInvalid)
	}
	if len(rest) > 0 {
		if _, _, err := record.Parse(rest); !errors.Is(err, record.ErrShort) {
			return batch, fmt.Errorf("%w: more than one batch", record.ErrInvalid)
		}
	}
	return batch, nil
}

// invalid returns the failure of a batch that cannot be decoded.
func invalid(err error) *failure {
	switch {
	case errors.Is(err, record.ErrTooLong):
		return &failure{
			code:    kerr.MessageTooLarge.Code,
			message: fmt.Sprintf("The uncompressed record batch exceeds the limit of %d bytes for filtered topics.", maxBatchBytes),
		}
	case errors.Is(err, record.ErrCorrupt):
		return &failure{code: kerr.CorruptMessage.Code, message: err.Error()}
	}
	return &failure{code: kerr.InvalidRecord.Code, message: err.Error()}
}

// shorten returns a reason that fits a Kafka string. The reason may quote the record.
func shorten(reason error) string {
	text := reason.Error()
	if len(text) > maxReason {
		text = text[:maxReason] + "..."
	}
	return strings.ToValidUTF8(text, "?")
}
