package cluster

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/bits"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/record"
)

// These are the positions of a message's fields after its magic byte, and a flag in its attributes. Format 0 has no
// timestamp.
const (
	atAttributes  = atMagic + 1
	atTimestamp   = atMagic + 2
	logAppendTime = 1 << 3
)

// messageHasLogAppendTime reports whether raw is a message of format 1 whose timestamp the broker has set.
func messageHasLogAppendTime(raw []byte) bool {
	return len(raw) > atAttributes && raw[atMagic] == 1 && raw[atAttributes]&logAppendTime != 0
}

// readMessageSet reads the formats before Kafka 0.11, which old logs can still hold.
func (c *Chunk) readMessageSet(_ context.Context, raw []byte, visit func(*Record) bool) error {
	p, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: c.Next},
		&kmsg.FetchResponseTopicPartition{RecordBatches: raw}, messageDecompressor{magic: raw[atMagic]}, nil)
	if p.Err != nil {
		return p.Err
	}
	for _, r := range p.Records {
		out := Record{Offset: r.Offset, Timestamp: -1, Key: r.Key, Value: r.Value, Codec: record.Codec(r.Attrs.CompressionType())}
		switch {
		case raw[atMagic] == 0:
		case messageHasLogAppendTime(raw): // the broker stamps only the outer message
			out.Timestamp = int64(binary.BigEndian.Uint64(raw[atTimestamp:])) // #nosec G115 -- a signed field
		default:
			out.Timestamp = r.Timestamp.UnixMilli()
		}
		if err := c.offer(&out, visit); err != nil {
			return err
		}
	}
	c.skipTo(next)
	return nil
}

// messageDecompressor also reads the lz4 frames of format 0, whose header checksum is wrong (KIP-57).
// The message's own CRC covers the header.
type messageDecompressor struct{ magic byte }

func (d messageDecompressor) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	const atFlags, hasContentSize = 4, 1 << 3
	if d.magic == 0 && codec == kgo.CodecLz4 && len(src) > atFlags {
		atChecksum := atFlags + 2 + int(src[atFlags]&hasContentSize) // the flag's value is also the field's length
		if len(src) > atChecksum {
			src = slices.Clone(src)
			src[atChecksum] = lz4HeaderChecksum(src[atFlags:atChecksum])
		}
	}
	plain, err := kgo.DefaultDecompressor().Decompress(src, codec)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", [...]string{"none", "gzip", "snappy", "lz4"}[codec&3], err)
	}
	return plain, nil
}

// lz4HeaderChecksum returns the second byte of the XXH32 of fewer than 16 bytes. The lz4 package does not export it.
func lz4HeaderChecksum(descriptor []byte) byte {
	const p1, p2, p3, p4, p5 = 2654435761, 2246822519, 3266489917, 668265263, 374761393
	h := p5 + uint32(len(descriptor)&15)
	for ; len(descriptor) >= 4; descriptor = descriptor[4:] {
		h = bits.RotateLeft32(h+binary.LittleEndian.Uint32(descriptor)*p3, 17) * p4
	}
	for _, b := range descriptor {
		h = bits.RotateLeft32(h+uint32(b)*p5, 11) * p1
	}
	h = (h ^ h>>15) * p2
	h = (h ^ h>>13) * p3
	return byte((h ^ h>>16) >> 8 & 0xff)
}
