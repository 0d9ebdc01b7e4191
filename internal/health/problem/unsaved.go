package problem

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/protocol"
)

// unsavedTag is a private tagged field of a topic in a DescribeLogDirs response. Do not use the tag 20000 in
// this API: earlier gateways and commands take it to mean unreadable records.
const unsavedTag = 20001

// MarkUnsaved adds the field that says why a topic refuses acks=all.
func MarkUnsaved(tags *kmsg.Tags, reason string) { tags.Set(unsavedTag, []byte(reason)) }

// UnsavedReason returns why a topic refuses acks=all, or "".
func UnsavedReason(tags *kmsg.Tags) string {
	reason, _ := protocol.TaggedField(tags, unsavedTag)
	return string(reason)
}
