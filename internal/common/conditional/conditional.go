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

// Appender is backend.Logs.Append, except that it stores nothing and returns
// backend.ErrOffsetOutOfRange unless the log ends at a.End. The batch is stored whole or not at
// all, and never at another offset, even if it is delayed beyond a change of leader. On a backend
// with backend.TopicFormats, it returns errors.ErrUnsupported unless the topic has the batch format.
//
// A backend offers the capability by embedding an Appender. Under an unexported alias, that adds
// nothing to its API.
type Appender func(ctx context.Context, a Append) error

func (f Appender) conditional() Appender { return f }

// Of returns the first Appender in a backend's chain of wrappers, or nil.
func Of(b backend.Backend) Appender {
	if found, ok := backend.As[interface{ conditional() Appender }](b); ok {
		return found.conditional()
	}
	return nil
}

// CheckEnd returns the error of an Appender for a log that ends at end.
func CheckEnd(expected, end int64) error {
	if expected != end {
		return fmt.Errorf("%w: the log end offset is %d, not %d", backend.ErrOffsetOutOfRange, end, expected)
	}
	return nil
}
