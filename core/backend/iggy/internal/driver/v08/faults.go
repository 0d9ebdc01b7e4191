package v08

import (
	"context"
	"errors"
	"slices"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// tornWrites implements driver.TornWrites.
//
// If the server is killed after writing messages but before writing their index, those messages remain in the
// segment, and the server assigns their offsets again. When it reads the first new message with such an offset, it
// also reads the leftovers before it. A poll by offset rejects that result, although the new message is intact and
// may have been acknowledged. A poll by timestamp does not check it, and returns both the leftovers and the message.
type tornWrites struct{ pinnedMessages }

// pinnedMessages can send on a given connection.
type pinnedMessages interface {
	driver.Messages
	SendOn(ctx context.Context, connection uint64, t driver.Topic, partition uint32, runs ...*driver.Run) (uint64, error)
}

// Salvage implements driver.TornWrites. It polls by timestamp, from just after the previous message.
func (w tornWrites) Salvage(ctx context.Context, t driver.Topic, partition uint32, offset, logStart uint64) (m iggcon.IggyMessage, found bool, err error) {
	micros := uint64(0)
	if offset > logStart {
		// Poll from just after the previous message.
		polled, err := w.Poll(ctx, t, partition, iggcon.OffsetPollingStrategy(offset-1), 1)
		if err != nil && !driver.UnreadableOrTooLarge(err) {
			return m, false, err
		}
		if len(polled.Messages) != 1 || polled.Messages[0].Header.Offset != offset-1 {
			return m, false, nil
		}
		micros = polled.Messages[0].Header.Timestamp + 1
	}
	polled, err := w.Poll(ctx, t, partition, iggcon.TimestampPollingStrategy(micros), 1)
	// The leftovers can make the response unreadable, too large or malformed. The message is then not found, which is
	// no error.
	if err != nil && !driver.UnreadableOrTooLarge(err) && !errors.Is(err, driver.ErrBadReply) {
		return m, false, err
	}
	m, found = lastOfDuplicates(polled.Messages, offset)
	return m, found, nil
}

// lastOfDuplicates returns the last message, if both it and an earlier message have the given offset. That also shows
// that the earlier messages are complete. Otherwise their lengths would point into the middle of the last message,
// which would then not have been decoded with that offset.
func lastOfDuplicates(messages []iggcon.IggyMessage, offset uint64) (iggcon.IggyMessage, bool) {
	hasOffset := func(m iggcon.IggyMessage) bool { return m.Header.Offset == offset }
	last := len(messages) - 1
	if last < 1 || !hasOffset(messages[last]) || !slices.ContainsFunc(messages[:last], hasOffset) {
		return iggcon.IggyMessage{}, false
	}
	return messages[last], true
}

// failedWrites implements driver.FailedWrites. unsaved.go describes the server's fault.
type failedWrites struct{ messages driver.Messages }

func (f failedWrites) Unsaved(ctx context.Context, t driver.Topic, partition uint32, known driver.FailedSend) (uint64, bool, error) {
	return tail(func(from iggcon.PollingStrategy, count uint32) (driver.Polled, error) {
		return f.messages.Poll(ctx, t, partition, from, count)
	}).unsaved(known)
}

// TopicChangeUnsaved recognizes a failed write to the server's state log. The server
// changes a topic in memory first, and appends the change to that log afterwards.
func (failedWrites) TopicChangeUnsaved(err error) bool {
	code := driver.Code(err)
	return code == ierror.CannotWriteToFileCode || code == ierror.CannotAppendToFileCode || code == ierror.CannotSyncFileCode
}

// writeFailure classifies the error of a send. The server writes the segment first, and
// its index afterwards.
func writeFailure(err error) driver.WriteFailure {
	switch driver.Code(err) {
	case ierror.CannotWriteToFileCode:
		return driver.NothingWritten
	case ierror.CannotSaveIndexToSegmentCode:
		return driver.PartlyWritten
	}
	return driver.NoWriteFailure
}
