package problem

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/protocol"
)

// This file lets a client learn which partitions have records that cannot be read. Such a
// partition returns its offsets as usual, while its consumers wait before those records.
//
// A request of DescribeLogDirs asks with a tagged field, which Kafka ignores. The response then has
// the same field on each damaged partition. Only the gateways and the commands of release 0.6 need
// it, because later ones have the list of problems.

// damageTag is the tagged field. Kafka numbers its own from 0.
const damageTag = 20000

// MarkDamage adds the field to a request, or to a partition of its response.
func MarkDamage(tags *kmsg.Tags) { tags.Set(damageTag, []byte{0}) }

// DamageMarked reports whether the field is present.
func DamageMarked(tags *kmsg.Tags) bool {
	_, found := protocol.TaggedField(tags, damageTag)
	return found
}
