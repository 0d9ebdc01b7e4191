package groupapi

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/protocol"
)

// keptTag is the tagged field in which a partition of a DescribeShareGroupOffsets response has its number of kept
// records, as a varint. Other clients ignore it. Kafka numbers its own fields from 0.
const keptTag = 20000

// SetKept adds coordinator.ShareOffset.Kept to a partition of a response, unless it is 0.
func SetKept(p *kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition, records int64) {
	if records > 0 {
		p.UnknownTags.Set(keptTag, binary.AppendVarint(nil, records))
	}
}

// KeptIn returns the number that SetKept has added, or 0.
func KeptIn(p *kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition) int64 {
	value, _ := protocol.TaggedField(&p.UnknownTags, keptTag)
	records, _ := binary.Varint(value)
	return records
}
