package offsetsview

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"strings"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record"
)

// The versions of OffsetCommitKey, OffsetCommitValue and GroupMetadataKey. Every lag monitor reads these.
const (
	keyVersion      = 1
	valueVersion    = 3
	groupKeyVersion = 2
)

const (
	// maxBatchBytes is the size at which a batch is full.
	maxBatchBytes = 128 << 10
	// recordOverhead bounds the size of a record without its three strings.
	recordOverhead = 64
)

// key identifies a committed offset.
type key struct {
	group     string
	partition backend.Partition
}

func (k key) compare(other key) int {
	return cmp.Or(strings.Compare(k.group, other.group), comparePartitions(k.partition, other.partition))
}

func comparePartitions(a, b backend.Partition) int {
	return cmp.Or(bytes.Compare(a.Topic[:], b.Topic[:]), cmp.Compare(a.Index, b.Index))
}

// entry is one record of the view. A tombstone has only the CommitTime of its offset set.
type entry struct {
	key
	topic     string // empty in the tombstone of a whole group
	offset    backend.CommittedOffset
	tombstone bool
}

// size is an upper bound of the encoded size.
func (e *entry) size() int {
	return recordOverhead + len(e.group) + len(e.topic) + len(e.offset.Metadata)
}

// encodable reports whether the strings fit the 16-bit lengths of Kafka's format.
func (e *entry) encodable() bool {
	return max(len(e.group), len(e.topic), len(e.offset.Metadata)) <= math.MaxInt16
}

func (e *entry) appendKey(b []byte) []byte {
	if e.topic == "" {
		return appendString(binary.BigEndian.AppendUint16(b, groupKeyVersion), e.group)
	}
	b = binary.BigEndian.AppendUint16(b, keyVersion)
	b = appendString(appendString(b, e.group), e.topic)
	return binary.BigEndian.AppendUint32(b, uint32(e.partition.Index)) // #nosec G115 -- the bits of a signed field
}

func (e *entry) appendValue(b []byte) []byte {
	b = binary.BigEndian.AppendUint16(b, valueVersion)
	b = binary.BigEndian.AppendUint64(b, uint64(e.offset.Offset))      // #nosec G115 -- the bits of a signed field
	b = binary.BigEndian.AppendUint32(b, uint32(e.offset.LeaderEpoch)) // #nosec G115 -- the bits of a signed field
	b = appendString(b, e.offset.Metadata)
	return binary.BigEndian.AppendUint64(b, uint64(e.millis())) // #nosec G115 -- millis is never negative
}

func (e *entry) millis() int64 { return max(e.offset.CommitTime.UnixMilli(), 0) }

func appendString(b []byte, s string) []byte {
	return append(binary.BigEndian.AppendUint16(b, uint16(len(s))), s...) // #nosec G115 -- encodable checks the length
}

// encodeBatch returns a batch that covers span offsets from base. The entries take the last
// of these offsets.
func encodeBatch(base int64, span int, entries []entry) []byte {
	start := record.Start{BaseOffset: base}
	if len(entries) > 0 {
		start.BaseTimestamp = entries[0].millis()
	}
	var (
		builder    record.Builder
		key, value []byte
	)
	builder.Begin(nil, start)
	for i := range entries {
		e := &entries[i]
		key = e.appendKey(key[:0])
		r := record.Record{OffsetDelta: int32(span - len(entries) + i), TimestampDelta: e.millis() - start.BaseTimestamp, Key: key} // #nosec G115 -- a batch spans at most one page
		if !e.tombstone {
			value = e.appendValue(value[:0])
			r.Value = value
		}
		builder.Add(&r)
	}
	return builder.Finish(int32(span - 1)) // #nosec G115 -- a batch spans at most one page
}
