// Package conditional defines the capability of a backend to append a batch only if the log has
// not grown. With it, several writers share a log without electing one of them: each reads to the
// end, decides, and appends on condition that nobody else has.
package conditional

import (
	"context"
	"fmt"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record"
)

// Append is a request to append one batch, which has no producer, at a given offset.
type Append struct {
	Partition backend.Partition
	Batch     record.Batch
	// End is the log end offset that the batch must continue.
	End int64
}

// Appender is the optional capability. Use backend.As to find it.
type Appender interface {
	// AppendAt is backend.Logs.Append, except that it stores nothing and returns
	// backend.ErrOffsetOutOfRange unless the log ends at a.End. The batch is stored whole or not at
	// all, and never at another offset, even if it is delayed beyond a change of leader.
	//
	// On a backend with backend.TopicFormats, it returns errors.ErrUnsupported unless the topic has
	// the batch format.
	AppendAt(ctx context.Context, a Append) error
}

// CheckEnd returns the error of AppendAt for a log that ends at end.
func CheckEnd(expected, end int64) error {
	if expected != end {
		return fmt.Errorf("%w: the log end offset is %d, not %d", backend.ErrOffsetOutOfRange, end, expected)
	}
	return nil
}
