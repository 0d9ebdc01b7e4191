package message

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// headerWriter holds a Writer as two little-endian u64: the epoch, then the journal. It is the
// last user header. Early versions wrote only the epoch.
const headerWriter = "kafka.w"

// writerSize is the size of that header.
const writerSize = entryOverhead + len(headerWriter) + 16

// writerPrefix and shortWriterPrefix are both forms of the header without their values.
var (
	writerPrefix      = appendOwnHeader(nil, headerWriter, "1234567812345678")[:writerSize-16]
	shortWriterPrefix = appendOwnHeader(nil, headerWriter, "12345678")[:writerSize-16]
)

// Writer identifies the gateway that has sent a message. A send of a gateway that has been replaced can still
// reach Iggy. Each takeover raises the epoch, so readers can recognize such a late write; see [WrittenBefore].
type Writer struct {
	// Journal identifies the deployment. Epochs of different journals cannot be compared.
	Journal uint64
	Epoch   uint64
}

// Stamp sets the writer of a message that Stream made with Limits.WriterEpoch. encoded is any
// encoding of the message that ends with its user headers.
func (w Writer) Stamp(encoded []byte) {
	value := encoded[len(encoded)-16:]
	binary.LittleEndian.PutUint64(value, w.Epoch)
	binary.LittleEndian.PutUint64(value[8:], w.Journal)
}

// WithWriterEpoch returns copies of messages that name their writer. The payloads are
// shared. The messages must come from FromBatch with Limits.WriterEpoch.
func WithWriterEpoch(messages []Message, w Writer) []Message {
	header := binary.LittleEndian.AppendUint64(bytes.Clone(writerPrefix), w.Epoch)
	header = binary.LittleEndian.AppendUint64(header, w.Journal)
	// Consecutive messages often have the same user headers, and then share one copy of the new ones.
	differs := func(i int) bool { return i == 0 || !bytes.Equal(messages[i].UserHeaders, messages[i-1].UserHeaders) }
	size := 0
	for i := range messages {
		if differs(i) {
			size += len(messages[i].UserHeaders) + writerSize
		}
	}
	stamped, memory := slices.Clone(messages), make([]byte, 0, size)
	var block []byte
	for i := range stamped {
		m := &stamped[i]
		if differs(i) {
			at := len(memory)
			memory = append(append(memory, m.UserHeaders...), header...)
			block = slices.Clip(memory[at:])
		}
		m.UserHeaders, m.Header.UserHeaderLength = block, uint32(len(block))
	}
	return stamped
}

// WrittenBefore reports whether a gateway of w's journal wrote the message in an earlier epoch.
// It is false for a message without a writer epoch. A header without a journal matches any.
func WrittenBefore(m *Message, w Writer) bool {
	value := trailingWriter(m.UserHeaders)
	if value == nil || binary.LittleEndian.Uint64(value) >= w.Epoch {
		return false
	}
	namesJournal := len(value) == 16
	if namesJournal && binary.LittleEndian.Uint64(value[8:]) != w.Journal {
		return false
	}
	return endsWithEntry(m.UserHeaders, len(writerPrefix)+len(value)) && FromGateway(m)
}

// WithoutWriterEpoch returns the user headers that a message had before WithWriterEpoch.
func WithoutWriterEpoch(m *Message) []byte {
	value := trailingWriter(m.UserHeaders)
	if size := len(writerPrefix) + len(value); value != nil && endsWithEntry(m.UserHeaders, size) {
		return m.UserHeaders[:len(m.UserHeaders)-size]
	}
	return m.UserHeaders
}

// trailingWriter reads the end of a block as the writer header, without parsing the block, and
// returns its value or nil. Those bytes may instead be part of a record's key or header.
func trailingWriter(block []byte) []byte {
	if n := len(block) - 16; n > 0 && bytes.HasSuffix(block[:n], writerPrefix) {
		return block[n:]
	}
	if n := len(block) - 8; n > 0 && bytes.HasSuffix(block[:n], shortWriterPrefix) {
		return block[n:]
	}
	return nil
}

// endsWithEntry parses a block, and reports whether a header begins size bytes before its end. That confirms
// a result of trailingWriter.
func endsWithEntry(block []byte, size int) bool {
	for ok := true; ok && len(block) > size; {
		_, block, ok = cutEntry(block)
	}
	return len(block) == size
}
