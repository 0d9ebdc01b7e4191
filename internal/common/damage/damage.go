// Package damage lets a client learn which partitions have records that cannot be read. Such a
// partition returns its offsets as usual, while its consumers wait before those records.
//
// A request of DescribeLogDirs asks with a tagged field, which Kafka ignores. The response then has
// the same field on each damaged partition. Only the gateways and the commands of release 0.6 need
// it, because later ones have the list of package problem.
package damage

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/util/tagged"
)

// tag is the tagged field. Kafka numbers its own from 0.
const tag = 20000

// Mark adds the field to a request, or to a partition of its response.
func Mark(tags *kmsg.Tags) { tags.Set(tag, []byte{0}) }

// Marked reports whether the field is present.
func Marked(tags *kmsg.Tags) bool {
	_, found := tagged.Field(tags, tag)
	return found
}
