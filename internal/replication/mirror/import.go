package mirror

import (
	"context"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/protocol"
)

// ImportKey is the API key of [ImportRequest].
const ImportKey = protocol.ImportRecordsKey

// ImportVersion is the highest version of [ImportRequest].
const ImportVersion = 1

// ImportRequest appends batches to mirrors, and moves their log start offsets. Its versions
// are not flexible. The fields are encoded in their order, as Kafka's types.
type ImportRequest struct {
	Version    int16
	Partitions []Import
	// Probes are names of topics, which need not exist. The result of each is POLICY_VIOLATION if
	// imports into it would bypass a plugin.
	Probes []string
}

// Import is the part of an [ImportRequest] for one partition.
type Import struct {
	TopicID   [16]byte
	Partition int32
	// Source must equal the topic's mirror.source.
	Source string
	// ExpectedEnd must equal the log end offset.
	ExpectedEnd int64
	// LogStart is the source's log start offset. The mirror's log start offset advances to it, but not beyond the
	// mirror's new log end offset or the commit of a group with members. It never moves back, so 0 leaves it alone.
	LogStart int64
	// SourceEpoch is the source's leader epoch, or 0. The partition's leader epoch rises above it, even if ExpectedEnd
	// does not match.
	SourceEpoch int32
	// Batches begin at ExpectedEnd and are contiguous. They may be empty.
	Batches []byte
	// Backdate makes the records of earlier imports count as written at their timestamps, so that they expire as on
	// Kafka once the mirror is promoted. It needs version 1, and has no effect on Iggy.
	Backdate bool
}

// ImportResponse has one result for each partition of the request, and then for each probe, in the same order.
type ImportResponse struct {
	Version        int16
	ThrottleMillis int32
	Partitions     []ImportResult
}

// ImportResult is the result of one [Import].
type ImportResult struct {
	// ErrorCode is 0 or one of these, after which the log is unchanged:
	//
	//   - OFFSET_OUT_OF_RANGE: ExpectedEnd is not the log end offset. Continue at End.
	//   - INVALID_TOPIC_EXCEPTION: the topic is promoted, or is not a mirror of Source.
	//   - POLICY_VIOLATION: the import would bypass a plugin, or SourceEpoch is far ahead of the clock.
	//   - INVALID_RECORD, CORRUPT_MESSAGE: the batches are malformed.
	//   - CLUSTER_AUTHORIZATION_FAILED, TOPIC_AUTHORIZATION_FAILED.
	//   - UNKNOWN_TOPIC_ID, UNKNOWN_TOPIC_OR_PARTITION.
	//
	// After NOT_LEADER_OR_FOLLOWER, REQUEST_TIMED_OUT or KAFKA_STORAGE_ERROR, some of the batches
	// may be stored. Repeat the import, which then succeeds or returns the log end offset.
	ErrorCode    int16
	ErrorMessage *string
	// LogStart and End are the partition's bounds after the import. They are -1 after any error
	// but OFFSET_OUT_OF_RANGE.
	LogStart, End int64
}

// The methods of kmsg.Request.
func (*ImportRequest) Key() int16                    { return ImportKey }
func (*ImportRequest) MaxVersion() int16             { return ImportVersion }
func (r *ImportRequest) SetVersion(v int16)          { r.Version = v }
func (r *ImportRequest) GetVersion() int16           { return r.Version }
func (*ImportRequest) IsFlexible() bool              { return false }
func (r *ImportRequest) ResponseKind() kmsg.Response { return &ImportResponse{Version: r.Version} }

// RequestWith sends the request.
func (r *ImportRequest) RequestWith(ctx context.Context, to kmsg.Requestor) (*ImportResponse, error) {
	resp, err := to.Request(ctx, r)
	typed, _ := resp.(*ImportResponse)
	return typed, err
}

// AppendTo appends the request's body to dst.
func (r *ImportRequest) AppendTo(dst []byte) []byte {
	dst = kbin.AppendArrayLen(dst, len(r.Partitions))
	for _, p := range r.Partitions {
		dst = kbin.AppendUuid(dst, p.TopicID)
		dst = kbin.AppendInt32(dst, p.Partition)
		dst = kbin.AppendString(dst, p.Source)
		dst = kbin.AppendInt64(dst, p.ExpectedEnd)
		dst = kbin.AppendInt64(dst, p.LogStart)
		dst = kbin.AppendInt32(dst, p.SourceEpoch)
		dst = kbin.AppendBytes(dst, p.Batches)
		if r.Version >= 1 {
			dst = kbin.AppendBool(dst, p.Backdate)
		}
	}
	dst = kbin.AppendArrayLen(dst, len(r.Probes))
	for _, topic := range r.Probes {
		dst = kbin.AppendString(dst, topic)
	}
	return dst
}

// ReadFrom decodes a body. The batches point into src.
func (r *ImportRequest) ReadFrom(src []byte) error {
	b := kbin.Reader{Src: src}
	r.Partitions = make([]Import, max(b.ArrayLen(), 0))
	for i := range r.Partitions {
		r.Partitions[i] = Import{
			TopicID: b.Uuid(), Partition: b.Int32(), Source: b.String(), ExpectedEnd: b.Int64(), LogStart: b.Int64(),
			SourceEpoch: b.Int32(), Batches: b.Bytes(), Backdate: r.Version >= 1 && b.Bool(),
		}
	}
	r.Probes = make([]string, max(b.ArrayLen(), 0))
	for i := range r.Probes {
		r.Probes[i] = b.String()
	}
	return b.Complete()
}

// The methods of kmsg.Response, kmsg.ThrottleResponse and kmsg.SetThrottleResponse.
func (*ImportResponse) Key() int16                  { return ImportKey }
func (*ImportResponse) MaxVersion() int16           { return ImportVersion }
func (r *ImportResponse) SetVersion(v int16)        { r.Version = v }
func (r *ImportResponse) GetVersion() int16         { return r.Version }
func (*ImportResponse) IsFlexible() bool            { return false }
func (r *ImportResponse) RequestKind() kmsg.Request { return &ImportRequest{Version: r.Version} }
func (r *ImportResponse) Throttle() (int32, bool)   { return r.ThrottleMillis, true }
func (r *ImportResponse) SetThrottle(millis int32)  { r.ThrottleMillis = millis }

// AppendTo appends the response's body to dst.
func (r *ImportResponse) AppendTo(dst []byte) []byte {
	dst = kbin.AppendInt32(dst, r.ThrottleMillis)
	dst = kbin.AppendArrayLen(dst, len(r.Partitions))
	for _, p := range r.Partitions {
		dst = kbin.AppendInt16(dst, p.ErrorCode)
		dst = kbin.AppendNullableString(dst, p.ErrorMessage)
		dst = kbin.AppendInt64(dst, p.LogStart)
		dst = kbin.AppendInt64(dst, p.End)
	}
	return dst
}

// ReadFrom decodes a body.
func (r *ImportResponse) ReadFrom(src []byte) error {
	b := kbin.Reader{Src: src}
	r.ThrottleMillis = b.Int32()
	r.Partitions = make([]ImportResult, max(b.ArrayLen(), 0))
	for i := range r.Partitions {
		r.Partitions[i] = ImportResult{ErrorCode: b.Int16(), ErrorMessage: b.NullableString(), LogStart: b.Int64(), End: b.Int64()}
	}
	return b.Complete()
}
