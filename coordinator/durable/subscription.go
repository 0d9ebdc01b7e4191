package durable

import (
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/internal/codec"
)

// subscribedTopics returns the topics that members subscribe to, or false if any
// subscription cannot be parsed.
func subscribedTopics(members []coordinator.MemberDescription) (map[string]bool, bool) {
	topics := map[string]bool{}
	for _, m := range members {
		if !readSubscription(m.Metadata, topics) {
			return nil, false
		}
	}
	return topics, true
}

// readSubscription parses b as a ConsumerProtocol subscription, adds its topic names
// to the set, and reports whether b is valid. Consumers send such a subscription as
// the metadata of each protocol in JoinGroup:
//
//	version                      int16
//	topics                       int32 count, strings (int16 length)
//	user data                    int32 length, −1 for null
//	owned partitions      v1+    ignored, as are all later fields
//
// Later versions only append fields (KIP-429), so any version is accepted.
func readSubscription(b []byte, topics map[string]bool) bool {
	r := codec.Embedded{Rest: b} // a reader; Rest holds the unread bytes
	version, count := r.Int16(), r.Count()
	for range count {
		name := r.Take(int(r.Int16()))
		if name == nil {
			return false
		}
		topics[string(name)] = true
	}
	userDataSize := int(r.Int32())
	return !r.Failed && version >= 0 && count >= 0 && userDataSize >= -1 && userDataSize <= len(r.Rest)
}
