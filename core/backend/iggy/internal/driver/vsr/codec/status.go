package codec

import (
	"fmt"

	ierror "github.com/apache/iggy/foreign/go/errors"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/frame"
)

// This file turns the status of a response into an error. Servers 0.9 and 0.10 have codes that the SDK for 0.8 lacks,
// and report the status of most writes in the body (see Result).

// Error codes that the SDK does not know.
const (
	// NotCommitted means that the request may or may not take effect.
	NotCommitted ierror.Code = 57
	// NotAccepted means that the request had no effect, and can be sent again to any node.
	NotAccepted ierror.Code = 58
	// AlreadyApplied and TooOld mean that the server no longer knows a request's result.
	AlreadyApplied ierror.Code = 59
	TooOld         ierror.Code = 85
	// OtherIncarnation means that the partition was recreated. The request had no effect.
	OtherIncarnation ierror.Code = 87
	// LifecycleBusy means that the request had no effect, and can be sent again as a new one.
	LifecycleBusy ierror.Code = 88
	// NotPrimary means that the request had no effect, and belongs to another node.
	NotPrimary ierror.Code = 89
	// TooManyWaits means that the node has no capacity for another waiting poll.
	TooManyWaits ierror.Code = 90
	// HistoryChanged means that a partition was recreated while its segments were being deleted.
	HistoryChanged ierror.Code = 3014
	// ShardSilent means that the shard of a partition did not respond. The request may have had an effect.
	ShardSilent ierror.Code = 11001
)

// Transient reports whether a code is only provisional: a repetition of the request may get a different result.
func Transient(code ierror.Code) bool {
	return code == NotCommitted || code == NotAccepted || code == NotPrimary || code == TooManyWaits
}

var newCodes = map[ierror.Code]string{
	NotCommitted:     "request not committed yet",
	NotAccepted:      "request not accepted at the moment",
	AlreadyApplied:   "request already applied",
	TooOld:           "request number too old",
	OtherIncarnation: "partition was recreated",
	LifecycleBusy:    "partition is being created or deleted",
	NotPrimary:       "node is not the primary",
	TooManyWaits:     "too many waiting polls",
	HistoryChanged:   "partition was recreated",
	ShardSilent:      "a shard of the server did not respond",
	2021:             "too many topics",
	2022:             "the server's limit of partitions is reached; raise metadata.partitions_max",
	2023:             "the topic's number of partitions is fixed",
	4103:             "topic option cannot be changed",
	4107:             "the server does not support an option of the resource",
	4041:             "unsupported topic option",
	4042:             "invalid value of a topic option",
}

// Known reports whether this package or the SDK knows what a code means.
func Known(code ierror.Code) bool {
	const firstRefusedUpdate, lastRefusedUpdate = 4103, 4108
	return newCodes[code] != "" || ierror.FromCode(code).Code() == code || code >= firstRefusedUpdate && code <= lastRefusedUpdate
}

// statusError is an ierror.IggyError with a code that the SDK does not know.
type statusError ierror.Code

func (e statusError) Code() ierror.Code { return ierror.Code(e) }

func (e statusError) Error() string {
	if text, ok := newCodes[e.Code()]; ok {
		return fmt.Sprintf("%s (Iggy error %d)", text, e.Code())
	}
	return fmt.Sprintf("unknown Iggy error %d", e.Code())
}

// StatusError returns the ierror.IggyError for a code, or nil for 0.
func StatusError(status uint32) error {
	if status == 0 {
		return nil
	}
	code := ierror.Code(status)
	if known := ierror.FromCode(code); known.Code() == code {
		return known
	}
	return statusError(code)
}

// MaxResultSize is how many bytes of a body Result needs in order to find the status.
const MaxResultSize = 12

// HasResult reports whether the body of the response to a command has the format that Result decodes.
func HasResult(c frame.Command) bool { return c.Operation != frame.Read && c.Operation != opSend }

// Result splits the body of a response to a write other than a send. The body starts
// with a count of (index, error code) pairs, and the payload follows if there are none.
func Result(body []byte) (status uint32, payload []byte, err error) {
	r := reader{rest: body}
	if r.u32() == 0 {
		return 0, r.rest, r.err
	}
	r.u32()
	if status = r.u32(); status == 0 {
		r.fail("failed result without an error code")
	}
	return status, nil, r.err
}
