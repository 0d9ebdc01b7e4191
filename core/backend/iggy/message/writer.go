package message

import (
	"bytes"
	"encoding/binary"
)

// headerWriter holds the writer epoch as a little-endian u64. It is the last user header.
const headerWriter = "kafka.w"

// writerSize is the size of that header.
const writerSize = entryOverhead + len(headerWriter) + 8

// writerPrefix is the header without its value.
var writerPrefix = appendMark(nil, headerWriter, "12345678")[:writerSize-8]

// WithWriterEpoch returns copies of messages that carry a writer epoch. The payloads are
// shared. The messages must come from FromBatch with Limits.WriterEpoch.
func WithWriterEpoch(messages []Message, epoch uint64) []Message {
	header := binary.LittleEndian.AppendUint64(bytes.Clone(writerPrefix), epoch)
	stamped := make([]Message, len(messages))
	var memory arena
	var before, after []byte // neighbours often have the same headers
	for i, m := range messages {
		if after == nil || !bytes.Equal(m.UserHeaders, before) {
			before = m.UserHeaders
			after = append(append(memory.take(len(before)+writerSize), before...), header...)
		}
		m.UserHeaders, m.Header.UserHeaderLength = after, uint32(len(after))
		stamped[i] = m
	}
	return stamped
}

// WrittenBefore reports whether a gateway wrote the message in a writer epoch below the given
// one. It is false for a message without a writer epoch.
func WrittenBefore(m *Message, epoch uint64) bool {
	written, ok := trailingEpoch(m.UserHeaders)
	return ok && written < epoch && endsWithWriter(m.UserHeaders) && FromGateway(m)
}

// WithoutWriterEpoch returns the user headers that a message had before WithWriterEpoch.
func WithoutWriterEpoch(m *Message) []byte {
	if _, ok := trailingEpoch(m.UserHeaders); ok && endsWithWriter(m.UserHeaders) {
		return m.UserHeaders[:len(m.UserHeaders)-writerSize]
	}
	return m.UserHeaders
}

// trailingEpoch reads the end of a block as the writer header, without parsing the block.
// Those bytes may instead be part of a record's key or header.
func trailingEpoch(block []byte) (epoch uint64, ok bool) {
	if len(block) < writerSize {
		return 0, false
	}
	value, ok := bytes.CutPrefix(block[len(block)-writerSize:], writerPrefix)
	if !ok {
		return 0, false
	}
	return binary.LittleEndian.Uint64(value), true
}

// endsWithWriter reports whether a header begins where trailingEpoch reads.
func endsWithWriter(block []byte) bool {
	for ok := true; ok && len(block) > writerSize; {
		_, block, ok = cutEntry(block)
	}
	return len(block) == writerSize
}
