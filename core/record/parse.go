package record

import (
	"encoding/binary"
	"fmt"
)

// smallestLength is the size of the smallest message of magic 0 or 1. A length field below it is corrupt, whatever
// the magic is.
const smallestLength = 14

// ErrShort means that the bytes end before the batch does. It also matches [ErrInvalid].
var ErrShort = fmt.Errorf("%w: truncated", ErrInvalid)

// Parse reads the header of the first batch in b, and returns that batch and the bytes after it. The batch
// points into b. Parse checks only the length and the magic, so use [Check] to validate the CRC and the
// records. It allocates nothing unless it fails.
//
// It returns [ErrShort] if b ends before the batch does, and [ErrInvalid] for the old formats of magic 0 and
// 1. It returns [ErrCorrupt] for an unknown magic, or a length that is too small for a header. After an error,
// only the batch's Bytes is set, to as much of the batch as b contains.
func Parse(b []byte) (batch Batch, rest []byte, err error) {
	if len(b) < lengthOverhead {
		return Batch{Bytes: b}, nil, fmt.Errorf("%w: %d bytes", ErrShort, len(b))
	}
	length := int64(int32(binary.BigEndian.Uint32(b[atLength:])))
	size := length + lengthOverhead
	if length < smallestLength {
		return Batch{Bytes: b}, nil, fmt.Errorf("%w: invalid length %d", ErrCorrupt, length)
	}
	if len(b) <= atMagic {
		return Batch{Bytes: b}, nil, fmt.Errorf("%w: %d bytes", ErrShort, len(b))
	}
	h := b[:min(size, int64(len(b))):min(size, int64(len(b)))]
	rest = b[len(h):]
	switch magic := int8(b[atMagic]); {
	case magic < 0 || magic > 2:
		return Batch{Bytes: h}, rest, fmt.Errorf("%w: unknown magic %d", ErrCorrupt, magic)
	case size > int64(len(b)):
		return Batch{Bytes: h}, rest, fmt.Errorf("%w: %d bytes of %d", ErrShort, len(b), size)
	case magic < 2:
		return Batch{Bytes: h}, rest, fmt.Errorf("%w: message format v%d is not supported", ErrInvalid, magic)
	case size < HeaderSize:
		return Batch{Bytes: h}, rest, fmt.Errorf("%w: length %d is too small for a batch header", ErrCorrupt, length)
	}
	return Batch{
		Bytes:           h,
		BaseOffset:      int64(binary.BigEndian.Uint64(h)),
		LeaderEpoch:     int32(binary.BigEndian.Uint32(h[atLeaderEpoch:])),
		CRC:             binary.BigEndian.Uint32(h[atCRC:]),
		Attributes:      int16(binary.BigEndian.Uint16(h[atAttributes:])),
		LastOffsetDelta: int32(binary.BigEndian.Uint32(h[atLastDelta:])),
		BaseTimestamp:   int64(binary.BigEndian.Uint64(h[atBaseTimestamp:])),
		MaxTimestamp:    int64(binary.BigEndian.Uint64(h[atMaxTimestamp:])),
		ProducerID:      int64(binary.BigEndian.Uint64(h[atProducerID:])),
		ProducerEpoch:   int16(binary.BigEndian.Uint16(h[atProducerEpoch:])),
		BaseSequence:    int32(binary.BigEndian.Uint32(h[atBaseSequence:])),
		Count:           int32(binary.BigEndian.Uint32(h[atCount:])),
	}, rest, nil
}

// Count returns the number of records in the whole batches at the start of b, without transaction
// markers. It reads few fields of each header, and is several times faster than [Parse].
func Count(b []byte) (records int64) {
	for len(b) >= HeaderSize && b[atMagic] == 2 {
		size := lengthOverhead + int64(int32(binary.BigEndian.Uint32(b[atLength:])))
		if size < HeaderSize || size > int64(len(b)) {
			break
		}
		records, b = records+DataRecords(b), b[size:]
	}
	return records
}

// DataRecords returns the record count from a batch's header, or 0 for a control batch. header must have at
// least [HeaderSize] bytes.
func DataRecords(header []byte) int64 {
	if int16(binary.BigEndian.Uint16(header[atAttributes:]))&controlBit != 0 {
		return 0
	}
	return max(int64(int32(binary.BigEndian.Uint32(header[atCount:]))), 0)
}
