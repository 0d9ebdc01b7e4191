package message

import (
	"bytes"

	"github.com/iggykafka/gateway/core/record"
)

// headerCodec holds the codec of the producer's batch as one byte, with Kafka's numbers. A
// message of an uncompressed batch does not have it. The payload is never compressed.
const headerCodec = "kafka.c"

func appendCodec(block []byte, c record.Codec) []byte {
	if c == record.None {
		return block
	}
	return appendEntry(block, kindString, headerCodec, nil, []byte{byte(c)})
}

// parseCodec reads the header's value. The header is only a hint, so an unknown value means
// no compression and leaves the message readable.
func parseCodec(value []byte) record.Codec {
	if len(value) != 1 || record.Codec(value[0]) > record.Zstd {
		return record.None
	}
	return record.Codec(value[0])
}

// SameRecord reports whether a stored message is a copy of one from FromBatch or Stream. It
// ignores the writer epoch and the codec, which the gateway that stored the copy may not have written.
func SameRecord(stored, sent *Message) bool {
	if stored.Header.Id != sent.Header.Id || !bytes.Equal(stored.Payload, sent.Payload) {
		return false
	}
	storedBefore, storedAfter := cutCodec(WithoutWriterEpoch(stored))
	sentBefore, sentAfter := cutCodec(WithoutWriterEpoch(sent))
	return bytes.Equal(storedBefore, sentBefore) && bytes.Equal(storedAfter, sentAfter)
}

// cutCodec returns the user headers before and after the codec header, which directly follows the version
// header if it is present.
func cutCodec(block []byte) (before, after []byte) {
	at := min(len(plainBlock), len(block))
	if e, rest, ok := cutEntry(block[at:]); ok && string(e.key) == headerCodec {
		return block[:at], rest
	}
	return block[:at], block[at:]
}
