package consumer

import (
	"encoding/binary"

	"github.com/iggykafka/gateway/coordinator"
)

// Classic consumers embed their subscription in JoinGroup's metadata, and their
// assignment in SyncGroup's bytes. Numbers are big-endian; a string has a 16-bit
// length, and bytes and lists have a 32-bit length.
//
//	subscription   version, topics, user data,
//	               v1+ owned partitions, v2+ generation, v3+ rack
//	assignment     version, partitions, user data
//	partitions     a list of: topic, list of indexes
//
// A later version starts like the one before it.
const latestEmbedded = 3

// metadata is a decoded subscription.
type metadata struct {
	version int16
	topics  []string
	owned   []coordinator.TopicPartitions // without topic IDs
	rack    string
}

// readMetadata decodes a subscription. Some clients omit the last fields of the
// version that they declare, so those may be missing.
func readMetadata(b []byte) (metadata, bool) {
	r := &embeddedReader{rest: b}
	md := metadata{version: min(r.int16(), latestEmbedded)}
	for range r.count() {
		// Subscriptions are sets, and no topic has an empty name.
		if name := r.string(); name != "" {
			md.topics = append(md.topics, name)
		}
	}
	r.bytes()
	if md.version >= 1 && len(r.rest) > 0 {
		md.owned = r.partitions()
	}
	if md.version >= 2 && len(r.rest) > 0 {
		r.int32()
	}
	if md.version >= 3 && len(r.rest) > 0 {
		md.rack = r.string()
	}
	return md, !r.failed && md.version >= 0
}

// readAssignment decodes an assignment. No bytes are an empty assignment.
func readAssignment(b []byte) (assigned []coordinator.TopicPartitions, userData []byte, ok bool) {
	if len(b) == 0 {
		return nil, nil, true
	}
	r := &embeddedReader{rest: b}
	version := r.int16()
	assigned, userData = r.partitions(), r.bytes()
	return assigned, userData, !r.failed && version >= 0
}

func writeAssignment(version int16, assigned []coordinator.TopicPartitions) []byte {
	b := binary.BigEndian.AppendUint16(nil, uint16(version))
	b = binary.BigEndian.AppendUint32(b, uint32(len(assigned)))
	for _, tp := range assigned {
		b = append(binary.BigEndian.AppendUint16(b, uint16(len(tp.Name))), tp.Name...)
		b = binary.BigEndian.AppendUint32(b, uint32(len(tp.Partitions)))
		for _, index := range tp.Partitions {
			b = binary.BigEndian.AppendUint32(b, uint32(index))
		}
	}
	return append(b, 0xff, 0xff, 0xff, 0xff) // null user data
}

// embeddedReader returns zero values after its first error.
type embeddedReader struct {
	rest   []byte
	failed bool
}

// take returns the next n bytes, or nil if n is negative, which means null.
func (r *embeddedReader) take(n int) []byte {
	if n > len(r.rest) {
		r.rest, r.failed = nil, true
	}
	if n < 0 || r.failed {
		return nil
	}
	b := r.rest[:n]
	r.rest = r.rest[n:]
	return b
}

func (r *embeddedReader) int16() int16 {
	if b := r.take(2); b != nil {
		return int16(binary.BigEndian.Uint16(b))
	}
	return 0
}

func (r *embeddedReader) int32() int32 {
	if b := r.take(4); b != nil {
		return int32(binary.BigEndian.Uint32(b))
	}
	return 0
}

// count reads the length of a list, whose elements take at least two bytes each.
func (r *embeddedReader) count() int {
	n := int(r.int32())
	if n > len(r.rest)/2 {
		r.rest, r.failed = nil, true
		return 0
	}
	return n
}

func (r *embeddedReader) string() string { return string(r.take(int(r.int16()))) }
func (r *embeddedReader) bytes() []byte  { return r.take(int(r.int32())) }

func (r *embeddedReader) partitions() (out []coordinator.TopicPartitions) {
	for range r.count() {
		tp := coordinator.TopicPartitions{Name: r.string()}
		for range r.count() {
			tp.Partitions = append(tp.Partitions, r.int32())
		}
		if len(tp.Partitions) > 0 {
			out = append(out, tp)
		}
	}
	return out
}
