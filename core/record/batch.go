// Package record parses, validates, builds and rewrites Kafka record batches of magic 2 (KIP-98). It is for
// storage backends and their decorators, which get records as encoded batches.
//
//   - To read records, call [Parse] and then [Batch.Read].
//   - To validate a producer's batch as a Kafka broker does, call [Check].
//   - To create a batch, use a [Builder].
//   - To change or remove records, use a [Rewriter]. A [Retainer] removes them as log compaction does.
//
// All timestamps are in milliseconds since the Unix epoch. A record's offset delta and timestamp delta are
// relative to the base offset and the base timestamp of its batch.
//
// # Errors
//
// A malformed batch gives an error that matches [ErrInvalid] (Kafka's INVALID_RECORD) or [ErrCorrupt]
// (CORRUPT_MESSAGE). [Check] returns a [*Rejected] for records that break a topic's rules. A function with a
// size limit can return [ErrTooLong]. The errors of a context or a callback are passed on.
//
// # Memory
//
// A [Batch] points into the bytes that it was parsed from, and uncompressed records are read in place.
// Compressed records are streamed through pooled decoders. [Batch.DecoderMemory] returns a decoder's memory in
// advance, however large the records become when they are decompressed.
package record

import (
	"encoding/binary"
	"errors"
	"hash/crc32"

	"github.com/iggykafka/gateway/internal/storage/batchformat"
)

// HeaderSize is the length in bytes of a batch header, from the base offset to
// the record count.
const HeaderSize = 61

// These errors say why a batch is refused. Test for them with errors.Is.
var (
	// ErrInvalid means that the bytes are not a whole batch of magic 2, or that its records cannot be decoded
	// or contradict its header.
	ErrInvalid = errors.New("invalid record batch")
	// ErrCorrupt means that the CRC does not match, or that the header has an impossible length or magic.
	ErrCorrupt = errors.New("corrupt record batch")
	// ErrTimestamp means that a record's timestamp breaks the topic's [Rules].
	ErrTimestamp = errors.New("invalid timestamp")
)

// Batch is one record batch: its encoded bytes, and the header fields that [Parse] has read from them.
// Assigning to a field does not change Bytes. The setters change both, and write to Bytes in place.
type Batch struct {
	// Bytes is the whole encoded batch, including its header.
	Bytes []byte

	BaseOffset      int64
	LeaderEpoch     int32
	CRC             uint32
	Attributes      int16
	LastOffsetDelta int32
	BaseTimestamp   int64 // ms since the epoch, or −1
	MaxTimestamp    int64 // ms since the epoch, or −1
	ProducerID      int64 // −1 if the producer is not idempotent
	ProducerEpoch   int16
	BaseSequence    int32
	Count           int32 // the number of records
}

// Codec is a compression type, with the number that it has in a batch's attributes.
type Codec int16

// These are Kafka's compression types. The attributes can also hold the numbers 5 to 7, which are invalid.
const (
	None Codec = iota
	Gzip
	Snappy
	LZ4
	Zstd
)

// The bits of Attributes.
const (
	codecMask        int16 = 0x07
	logAppendTimeBit int16 = 0x08
	transactionalBit int16 = 0x10
	controlBit       int16 = 0x20
)

// The positions of the header fields, in bytes.
const (
	atLength        = batchformat.AtLength
	atLeaderEpoch   = 12
	atMagic         = batchformat.AtMagic
	atCRC           = batchformat.AtCRC
	atAttributes    = batchformat.AfterCRC
	atLastDelta     = 23
	atBaseTimestamp = 27
	atMaxTimestamp  = 35
	atProducerID    = 43
	atProducerEpoch = 51
	atBaseSequence  = 53
	atCount         = 57
	// lengthOverhead is the size of the base offset and the length field, which that length does not count.
	lengthOverhead = batchformat.AfterLength
)

// Codec returns how the records are compressed.
func (b Batch) Codec() Codec { return Codec(b.Attributes & codecMask) }

// LogAppendTime reports whether the batch's timestamp type is LogAppendTime. Every record then has the
// timestamp MaxTimestamp, whatever its own delta is.
func (b Batch) LogAppendTime() bool { return b.Attributes&logAppendTimeBit != 0 }

// Transactional reports whether the batch belongs to a transaction.
func (b Batch) Transactional() bool { return b.Attributes&transactionalBit != 0 }

// InTransaction reports whether raw begins with the header of a transactional batch of magic 2. It validates
// nothing else, so it can be called before [Parse]. It returns false if raw ends before the attributes.
func InTransaction(raw []byte) bool {
	return len(raw) > atAttributes+1 && raw[atMagic] == 2 && int16(raw[atAttributes+1])&transactionalBit != 0
}

// Control reports whether the batch is a control batch, which holds a transaction [Marker] instead of a
// producer's records.
func (b Batch) Control() bool { return b.Attributes&controlBit != 0 }

// LastOffset returns the last offset that the batch covers. That is the offset of its last record, unless
// compaction has removed that record.
func (b Batch) LastOffset() int64 { return b.BaseOffset + int64(b.LastOffsetDelta) }

// LastSequence returns the sequence number of the last record. Sequence numbers wrap from 2^31−1 to 0. The
// result is meaningless if the batch has no producer ID.
func (b Batch) LastSequence() int32 {
	return int32((int64(b.BaseSequence) + int64(b.LastOffsetDelta)) & (1<<31 - 1))
}

// ValidCRC computes the checksum of Bytes, and reports whether it equals the CRC in the header.
func (b Batch) ValidCRC() bool { return b.CRC == checksum(b.Bytes) }

// The setters below write into Bytes and keep the fields in step.

// SetBaseOffset sets the offset of the first record. The CRC does not cover it.
func (b *Batch) SetBaseOffset(offset int64) {
	b.BaseOffset = offset
	binary.BigEndian.PutUint64(b.Bytes, uint64(offset))
}

// SetLeaderEpoch sets the partition leader epoch. The CRC does not cover it.
func (b *Batch) SetLeaderEpoch(epoch int32) {
	b.LeaderEpoch = epoch
	binary.BigEndian.PutUint32(b.Bytes[atLeaderEpoch:], uint32(epoch))
}

// SetCreateTime sets the timestamp type to CreateTime, so that each record's own timestamp applies. It sets
// MaxTimestamp to ms, which should be the largest of those, and updates the CRC.
func (b *Batch) SetCreateTime(ms int64) { b.setTime(b.Attributes&^logAppendTimeBit, ms) }

// SetLogAppendTime sets the timestamp type to LogAppendTime and MaxTimestamp to ms, and updates the CRC. The
// records are not rewritten, but consumers see ms as the timestamp of each.
func (b *Batch) SetLogAppendTime(ms int64) { b.setTime(b.Attributes|logAppendTimeBit, ms) }

// SetProducer sets the producer ID, the producer epoch and the first record's sequence number, and updates the
// CRC.
func (b *Batch) SetProducer(id int64, epoch int16, baseSequence int32) {
	b.ProducerID, b.ProducerEpoch, b.BaseSequence = id, epoch, baseSequence
	seal(b.Bytes, *b, b.Attributes)
	b.CRC = binary.BigEndian.Uint32(b.Bytes[atCRC:])
}

func (b *Batch) setTime(attributes int16, ms int64) {
	b.Attributes, b.MaxTimestamp = attributes, ms
	binary.BigEndian.PutUint16(b.Bytes[atAttributes:], uint16(attributes))
	binary.BigEndian.PutUint64(b.Bytes[atMaxTimestamp:], uint64(ms))
	b.CRC = checksum(b.Bytes)
	binary.BigEndian.PutUint32(b.Bytes[atCRC:], b.CRC)
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksum computes the CRC of a batch, which covers everything after the CRC field.
func checksum(batch []byte) uint32 { return crc32.Checksum(batch[atAttributes:], castagnoli) }
