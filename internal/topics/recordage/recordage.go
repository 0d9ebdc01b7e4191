// Package recordage says from when retention.ms counts a record's age.
//
// Kafka counts from the record's timestamp, so it may delete a record as soon as it arrives. The gateway does not always.
// A request of DescribeConfigs can ask with a tagged field on a topic, which Kafka ignores. The result then has the same
// field if the topic keeps its records for retention.ms after their append.
package recordage

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/protocol"
)

// FromAppend reports whether a store keeps a record for retention.ms after its append, however old its timestamp is.
// source is that of retention.ms. Iggy always does so, and the embedded store does if nobody has set the config.
func FromAppend(store any, source kmsg.ConfigSource) bool {
	_, isIggy := backend.As[backend.TopicFormats](store)
	return isIggy || source == kmsg.ConfigSourceDefaultConfig
}

const (
	// tag is the tagged field. Kafka numbers its own from 0.
	tag = 20002
	// MarkSize is the field's encoded size: three bytes for the tag, and one each for the length and the value.
	MarkSize = 5
)

// Mark adds the field to a resource of a request or a response.
func Mark(tags *kmsg.Tags) { tags.Set(tag, []byte{0}) }

// Marked reports whether the field is present.
func Marked(tags *kmsg.Tags) bool {
	_, found := protocol.TaggedField(tags, tag)
	return found
}
