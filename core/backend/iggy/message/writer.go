package message

import (
	"bytes"
	"encoding/binary"
	"slices"
)

const (
	// headerWriter holds a Writer's epoch and journal as two little-endian u64. It is the last user header. Early
	// versions wrote only the epoch.
	headerWriter = "kafka.w"
	// headerDestination tells the message that a Writer has sent from a native client's copy of it. It holds a
	// little-endian u32; see [Partition.destination]. The gateway puts it directly before headerWriter, but a copy may
	// have it anywhere. Earlier versions did not write it.
	headerDestination = "kafka.d"
)

const (
	// epochSize is the size of the header headerWriter.
	epochSize = entryOverhead + len(headerWriter) + 16
	// destinationSize is the size of the header headerDestination.
	destinationSize = entryOverhead + len(headerDestination) + 4
	// writerSize is the size of both headers of a Writer.
	writerSize = destinationSize + epochSize
)

// These are the headers without their values. shortWriterPrefix is the form that has only the epoch.
var (
	writerPrefix      = appendOwnHeader(nil, headerWriter, "1234567812345678")[:epochSize-16]
	shortWriterPrefix = appendOwnHeader(nil, headerWriter, "12345678")[:epochSize-16]
	destinationPrefix = appendOwnHeader(nil, headerDestination, "1234")[:destinationSize-4]
)

// blankWriter is both headers of a Writer, with values of zero.
var blankWriter = slices.Concat(destinationPrefix, make([]byte, 4), writerPrefix, make([]byte, 16))

// Writer identifies the gateway that has sent a message, and the partition that it was sent to. A send of a gateway
// that has been replaced can still reach Iggy. Each takeover raises the epoch, so readers can recognize such a late
// write; see [WrittenBefore].
type Writer struct {
	// Journal identifies the deployment. Epochs of different journals cannot be compared.
	Journal   uint64
	Epoch     uint64
	Partition Partition
}

// Partition identifies the partition of a [Writer].
type Partition struct {
	// Topic is the Kafka topic ID, which survives a change of the topic's name.
	Topic [16]byte
	Index uint32
	// ByName is true if the server finds the topic of a send only by its name, as servers before Iggy 0.10 do. A late
	// send can then reach a later topic of that name, which has to hide it too. So such a message names no topic.
	ByName bool
}

// destination returns the value of headerDestination for a message with the given ID.
//
// It depends on the ID, so that a copy with a new ID is recognized even in the original's partition. It uses only those
// bytes of the ID that all messages of a batch share, because readers are faster if messages have equal user headers.
func (p Partition) destination(id ID, withTopic bool) uint32 {
	const spread = 0x9e3779b97f4a7c15 // 2^64 divided by the golden ratio
	shared := binary.LittleEndian.Uint64(id[2:]) >> 16
	sum := uint32(shared*spread>>32) + p.Index
	if withTopic {
		sum += binary.LittleEndian.Uint32(p.Topic[:])
	}
	return sum
}

// Stamp sets the writer of a message that Stream made with Limits.WriterEpoch. id is the message's ID, and encoded is
// any encoding of the message that ends with its user headers.
func (w Writer) Stamp(encoded []byte, id ID) {
	end := len(encoded)
	binary.LittleEndian.PutUint32(encoded[end-epochSize-4:], w.Partition.destination(id, !w.Partition.ByName))
	binary.LittleEndian.PutUint64(encoded[end-16:], w.Epoch)
	binary.LittleEndian.PutUint64(encoded[end-8:], w.Journal)
}

// WithWriterEpoch returns copies of messages that name their writer. The payloads are
// shared. The messages must come from FromBatch with Limits.WriterEpoch.
func WithWriterEpoch(messages []Message, w Writer) []Message {
	size := 0
	for i := range messages {
		size += len(messages[i].UserHeaders) + writerSize
	}
	stamped, memory := slices.Clone(messages), make([]byte, 0, size)
	for i := range stamped {
		m, at := &stamped[i], len(memory)
		memory = append(append(memory, m.UserHeaders...), blankWriter...)
		w.Stamp(memory, m.Header.Id)
		m.UserHeaders = slices.Clip(memory[at:])
		m.Header.UserHeaderLength = uint32(len(m.UserHeaders))
	}
	return stamped
}

// WrittenBefore reports whether a gateway of w's journal sent the message to w's partition in an earlier epoch.
// It is false for a message without a writer epoch. A message that names no journal or no partition matches any.
func WrittenBefore(m *Message, w Writer) bool {
	value := trailingWriter(m.UserHeaders)
	if value == nil || binary.LittleEndian.Uint64(value) >= w.Epoch {
		return false
	}
	namesJournal := len(value) == 16
	if namesJournal && binary.LittleEndian.Uint64(value[8:]) != w.Journal {
		return false
	}
	return endsWithEntry(m.UserHeaders, len(writerPrefix)+len(value)) && FromGateway(m) && !IsCopy(m, w)
}

// IsCopy reports whether a message in w's partition is a native client's copy of one that a gateway of w's journal has
// sent. A copy is an ordinary record: it is never a late write, and belongs to no producer and no transaction.
func IsCopy(m *Message, w Writer) bool {
	var found ownHeaders
	return found.parse(m.UserHeaders, nil) && found.isCopy(m.Header.Id, &w)
}

// isCopy is IsCopy for the parsed headers of a message with the given ID.
func (f *ownHeaders) isCopy(id ID, w *Writer) bool {
	if len(f.destination) != 4 || len(f.writer) != 16 || binary.LittleEndian.Uint64(f.writer[8:]) != w.Journal {
		return false
	}
	stored := binary.LittleEndian.Uint32(f.destination)
	return stored != w.Partition.destination(id, true) && stored != w.Partition.destination(id, false)
}

// WithoutWriterEpoch returns the user headers that a message had before WithWriterEpoch.
func WithoutWriterEpoch(m *Message) []byte {
	block := m.UserHeaders
	value := trailingWriter(block)
	size := len(writerPrefix) + len(value)
	if value == nil || !endsWithEntry(block, size) {
		return block
	}
	block = block[:len(block)-size]
	if at := len(block) - destinationSize; endsWithEntry(block, destinationSize) && bytes.HasPrefix(block[at:], destinationPrefix) {
		return block[:at]
	}
	return block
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
