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

// readSubscription adds the topics of a ConsumerProtocol subscription, which is
// what consumers send as the metadata of each of their protocols:
//
//	version                      int16
//	topics                       int32 count, strings (int16 length)
//	user data                    int32 length, −1 for null
//	owned partitions      v1+    ignored, as is the rest
//
// Later versions only append fields (KIP-429), so any version is accepted.
func readSubscription(b []byte, topics map[string]bool) bool {
	r := codec.Embedded{Rest: b}
	version, count := r.Int16(), r.Count()
	for range count {
		name := r.Take(int(r.Int16()))
		if name == nil {
			return false
		}
		topics[string(name)] = true
	}
	size := int(r.Int32())
	return !r.Failed && version >= 0 && count >= 0 && size >= -1 && size <= len(r.Rest)
}
