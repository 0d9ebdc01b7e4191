package consumer

import (
	"encoding/binary"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/internal/codec"
)

// This file implements Kafka's ConsumerProtocol formats. Classic consumers embed their
// subscription in the metadata of JoinGroup, and their assignment in the opaque bytes
// of SyncGroup. Numbers are big-endian; a string has a 16-bit length, and bytes and
// lists have a 32-bit length.
//
//	subscription   version, topics, user data,
//	               v1+ owned partitions, v2+ generation, v3+ rack
//	assignment     version, partitions, user data
//	partitions     a list of: topic, list of indexes

// latestEmbedded is the highest version of these formats that this package knows.
// A later version only appends fields, so it can be read as this one.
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
	r := &codec.Embedded{Rest: b}
	md := metadata{version: min(r.Int16(), latestEmbedded)}
	for range r.Count() {
		// Skip an empty name, which cannot be that of a topic.
		if name := r.Text(); name != "" {
			md.topics = append(md.topics, name)
		}
	}
	r.Bytes() // skip the user data
	if md.version >= 1 && len(r.Rest) > 0 {
		md.owned = readPartitions(r)
	}
	if md.version >= 2 && len(r.Rest) > 0 {
		r.Int32() // skip the generation
	}
	if md.version >= 3 && len(r.Rest) > 0 {
		md.rack = r.Text()
	}
	return md, !r.Failed && md.version >= 0
}

// readAssignment decodes an assignment. An empty b is a valid assignment without partitions.
func readAssignment(b []byte) (assigned []coordinator.TopicPartitions, userData []byte, ok bool) {
	if len(b) == 0 {
		return nil, nil, true
	}
	r := &codec.Embedded{Rest: b}
	version := r.Int16()
	assigned, userData = readPartitions(r), r.Bytes()
	return assigned, userData, !r.Failed && version >= 0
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

func readPartitions(r *codec.Embedded) (out []coordinator.TopicPartitions) {
	for range r.Count() {
		tp := coordinator.TopicPartitions{Name: r.Text()}
		for range r.Count() {
			tp.Partitions = append(tp.Partitions, r.Int32())
		}
		if len(tp.Partitions) > 0 {
			out = append(out, tp)
		}
	}
	return out
}
