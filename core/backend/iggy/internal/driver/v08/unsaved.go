package v08

import (
	"math"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// When Iggy 0.8.0 cannot write messages to its disk, it returns an error but keeps their
// offsets and serves them from memory. It never saves them. It acknowledges later messages
// of that partition with wrong index entries, so that they cannot be read. Only a
// restart of the server ends this state.
//
// A message that can be polled is therefore not necessarily stored, and nothing must be
// sent to a partition that ends with unsaved messages.

// tail polls a partition, to examine the end of its log.
type tail func(from iggcon.PollingStrategy, count uint32) (driver.Polled, error)

// unsaved reports whether the log ends with messages that the server failed to save, and
// the offset of the first one. Errors are those of Poll.
//
// Without a known FailedSend, it misses a failed write that was the first of its
// segment or that directly followed another failed write.
func (t tail) unsaved(known driver.FailedSend) (from uint64, unsaved bool, err error) {
	// A poll past the end returns only the offset of the last message.
	polled, err := t.poll(iggcon.OffsetPollingStrategy(math.MaxUint64), 1)
	end := polled.Current + 1
	// A log that ends before known.End cannot hold the failed send. Without a known send, End is 0.
	if err != nil || end < known.End {
		return 0, false, err
	}
	last, err := t.header(polled.Current)
	if err != nil || last == nil {
		return 0, false, err
	}
	// Find the first offset of the last send. All messages of a send have the same timestamp, so poll from just before
	// that. The response can begin with the remains of a torn write (see tornWrites), so its last message counts.
	polled, err = t.poll(iggcon.TimestampPollingStrategy(justBefore(last)), 1)
	if err != nil {
		return 0, false, err
	}
	from = last.Offset
	if n := len(polled.Messages); n > 0 {
		from = min(from, polled.Messages[n-1].Header.Offset)
	}
	// If the log ends with the send that is known to have failed, no further test is needed.
	if known != (driver.FailedSend{}) && last.Id == known.Last {
		return from, true, nil
	}
	unsaved, err = t.servedFromMemory(from, last)
	return from, unsaved, err
}

// servedFromMemory reports whether the last send, which begins at the offset from, is unsaved. It polls by timestamp,
// starting in the previous send. The server reads that range from disk, and appends the messages of a failed send
// from memory. If the previous send is A and the last one is B, the response has:
//
//   - A, B if B is saved.
//   - Only B if the write to the segment has failed, because the read from disk then returns nothing.
//   - A, B, B if the write to the index has failed, because B then comes from both disk and memory.
func (t tail) servedFromMemory(from uint64, last *iggcon.MessageHeader) (bool, error) {
	var previous *iggcon.MessageHeader
	if from > 0 {
		var err error
		if previous, err = t.header(from - 1); err != nil {
			return false, err
		}
	}
	since := justBefore(last)
	hasPrevious := previous != nil && previous.Timestamp < last.Timestamp
	if hasPrevious {
		since = previous.Timestamp
	}
	polled, err := t.poll(iggcon.TimestampPollingStrategy(since), maxTailMessages)
	defer polled.Release()
	if err != nil || len(polled.Messages) == 0 {
		return false, err
	}
	copies := 0
	for i := range polled.Messages {
		if polled.Messages[i].Header == *last {
			copies++
		}
	}
	indexWriteFailed := copies > 1
	segmentWriteFailed := hasPrevious && polled.Messages[0].Header.Offset >= from
	return indexWriteFailed || segmentWriteFailed, nil
}

// justBefore returns the microsecond before a message was appended, or 0.
func justBefore(h *iggcon.MessageHeader) uint64 { return max(h.Timestamp, 1) - 1 }

// maxTailMessages is a count that covers two sends. The response is limited by the end
// of the log.
const maxTailMessages = 1 << 20

// header returns the header of the message at an offset, or nil if it cannot be read.
func (t tail) header(offset uint64) (*iggcon.MessageHeader, error) {
	polled, err := t.poll(iggcon.OffsetPollingStrategy(offset), 1)
	if len(polled.Messages) != 1 || polled.Messages[0].Header.Offset != offset {
		return nil, err
	}
	return &polled.Messages[0].Header, nil
}

// poll returns no messages, and no error, for a range that cannot be read.
func (t tail) poll(from iggcon.PollingStrategy, count uint32) (driver.Polled, error) {
	polled, err := t(from, count)
	if driver.UnreadableOrTooLarge(err) {
		return driver.Polled{}, nil
	}
	return polled, err
}
