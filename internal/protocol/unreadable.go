package protocol

import "github.com/twmb/franz-go/pkg/kmsg"

// unreadableTag is the tagged field of a Fetch request that asks for an error at unreadable records. Kafka numbers its
// own fields from 0, and ignores those that it does not know.
const unreadableTag = 20000

// FailAtUnreadable asks a gateway for KAFKA_STORAGE_ERROR where records cannot be read. Without it, the partition looks
// empty there. That suits consumers, but a tool could not tell the damage from a response that is full.
func FailAtUnreadable(req *kmsg.FetchRequest) { req.UnknownTags.Set(unreadableTag, []byte{0}) }

// FailsAtUnreadable reports whether [FailAtUnreadable] was called for a request.
func FailsAtUnreadable(req *kmsg.FetchRequest) bool {
	_, found := TaggedField(&req.UnknownTags, unreadableTag)
	return found
}
