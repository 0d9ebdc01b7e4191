package client

import (
	"context"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/v08"
)

// If an Iggy 0.8 server cannot write a send to its disk, it still serves those messages from memory, and loses
// them at its restart. This file lets a caller find out whether a log ends with such messages.

// FailedSend identifies a send that the server could not write to its disk. The zero
// value means that none is known.
type FailedSend struct {
	// Last is the id of its last message.
	Last iggcon.MessageID
	// End is the lowest offset at which the log can end while it holds the messages.
	End uint64
}

// FailedSendOf returns a FailedSend with last and end if the error of a send reports a failed write, and
// otherwise the zero value.
func FailedSendOf(err error, last iggcon.MessageID, end uint64) FailedSend {
	if v08.WriteFailure(err) == driver.NoWriteFailure {
		return FailedSend{}
	}
	return FailedSend{Last: last, End: end}
}

// Tail examines the end of a partition's log.
type Tail struct {
	Data      Data
	Topic     Topic
	Partition uint32
}

// Unsaved reports whether the log ends with messages that the server failed to save, and
// the offset of the first one. Errors are those of Poll.
//
// Without a known FailedSend, it misses a failed write that was the first of its
// segment or that directly followed another failed write.
func (t Tail) Unsaved(ctx context.Context, known FailedSend) (from uint64, unsaved bool, err error) {
	return v08.Tail(func(from iggcon.PollingStrategy, count uint32) (driver.Polled, error) {
		polled, err := t.Data.Poll(ctx, t.Topic, t.Partition, from, count)
		return driver.Polled{Current: polled.Current, Messages: polled.Messages, Buffer: polled}, err
	}).Unsaved(driver.FailedSend(known))
}
