package storage

import (
	"context"
	"fmt"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record"
)

// This file defines the capability of a backend to append a batch only if the log has
// not grown. With it, several writers share a log without electing one of them: each reads to the
// end, decides, and appends on condition that nobody else has.

// ConditionalAppend is a request to append one batch, which has no producer, at a given offset.
type ConditionalAppend struct {
	Partition backend.Partition
	Batch     record.Batch
	// End is the log end offset that the batch must continue.
	End int64
}

// ConditionalAppender is like backend.Logs.Append, except that it stores nothing and returns
// backend.ErrOffsetOutOfRange unless the log ends at a.End. The batch is stored whole or not at all, and never at
// another offset, even if it is delayed beyond a change of leader. On a backend with backend.TopicFormats, it returns
// errors.ErrUnsupported unless the topic has the batch format.
//
// A backend offers the capability by embedding a ConditionalAppender, whose unexported method ConditionalAppenderOf
// looks for. A public backend embeds it under an unexported alias, so that its API does not grow.
type ConditionalAppender func(ctx context.Context, a ConditionalAppend) error

func (f ConditionalAppender) conditional() ConditionalAppender { return f }

// ConditionalAppenderOf returns the first ConditionalAppender in a backend's chain of wrappers, or nil.
func ConditionalAppenderOf(b backend.Backend) ConditionalAppender {
	if found, ok := backend.As[interface{ conditional() ConditionalAppender }](b); ok {
		return found.conditional()
	}
	return nil
}

// CheckEnd checks the condition of a ConditionalAppender. It returns backend.ErrOffsetOutOfRange unless the log's end
// is the expected one.
func CheckEnd(expected, end int64) error {
	if expected != end {
		return fmt.Errorf("%w: the log end offset is %d, not %d", backend.ErrOffsetOutOfRange, end, expected)
	}
	return nil
}
