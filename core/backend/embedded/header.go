package embedded

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"math"

	"github.com/iggykafka/gateway/core/record"
)

// header holds the fields of a batch header that a scan of a segment needs.
type header struct {
	base    int64 // base offset
	size    int64 // of the whole batch, in bytes
	last    int64 // offset of its last record
	maxTime int64 // largest timestamp, in ms
	epoch   int32 // leader epoch
}

// errDamaged means that the bytes at a batch's position are not a valid batch.
var errDamaged = errors.New("corrupt segment: expected a record batch")

// parseHeader reads the header of a stored batch, which is in Kafka's record batch format (magic
// 2). The byte positions are those of that format. b must be at least as long as a header.
func parseHeader(b []byte) (header, error) {
	h := header{
		base:    int64(binary.BigEndian.Uint64(b)),
		size:    int64(int32(binary.BigEndian.Uint32(b[8:]))) + 12, // 12: base offset and length
		maxTime: int64(binary.BigEndian.Uint64(b[35:])),
		epoch:   int32(binary.BigEndian.Uint32(b[12:])),
	}
	delta := int32(binary.BigEndian.Uint32(b[23:])) // lastOffsetDelta
	h.last = h.base + int64(delta)
	if b[16] != 2 || h.size < record.HeaderSize || h.base < 0 || delta < 0 { // b[16] is the magic byte
		return h, errDamaged
	}
	return h, nil
}

// validCRC reports whether the CRC of a whole batch, stored at byte crcAt, matches its content.
func validCRC(b []byte) bool {
	return binary.BigEndian.Uint32(b[crcAt:]) == crc32.Checksum(b[crcAt+4:], castagnoli)
}

// emptyBatch returns a batch without records that covers the offsets in [base, next),
// or as many as one batch can. Consumers skip it, like a batch that compaction has emptied.
func emptyBatch(base, next int64, epoch int32) record.Batch {
	b, _, _ := record.Parse(record.AppendEmpty(nil, record.Batch{
		BaseOffset: base, LeaderEpoch: epoch, LastOffsetDelta: int32(min(next-base, math.MaxInt32) - 1),
		MaxTimestamp: -1, ProducerID: -1, ProducerEpoch: -1, BaseSequence: -1,
	}))
	return b
}
