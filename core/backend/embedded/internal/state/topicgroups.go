package state

import (
	"bytes"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
)

// Committed offsets are stored by group, but deleting a topic needs the groups that have offsets for it. This file finds
// them with Offsets.byTopic, an index in memory. Its first use builds it from one scan of all offsets, and later
// commits add to it.

// eachTopicOfGroups calls fn for each topic of each group with offsets, including commits that are not synced yet.
func eachTopicOfGroups(meta *kv.DB, fn func(topic uuid.UUID, group string)) error {
	var seen []byte // the prefix of the last group's keys for the last topic
	return meta.Scan(schema.PlainKey(schema.KeyOffset), func(key, _ []byte) error {
		if seen != nil && bytes.HasPrefix(key, seen) {
			return nil
		}
		group, p, ok := schema.SplitOffset(key)
		if !ok {
			return schema.ErrBadValue
		}
		seen = topicOffsetsPrefix(group, p.Topic)
		fn(p.Topic, group)
		return nil
	})
}

func topicOffsetsPrefix(group string, topic uuid.UUID) []byte {
	return append(schema.GroupOffsetsPrefix(group), topic[:]...)
}

// GroupsOfTopic returns all groups that have committed offsets for a topic, and perhaps some that no longer do.
func (o *Offsets) GroupsOfTopic(topic uuid.UUID) ([]string, error) {
	return o.byTopic.Of(topic, func(found func(uuid.UUID, string)) error { return eachTopicOfGroups(o.meta, found) })
}

// IndexTopics builds the index that DeleteTopic needs, while commits go on. Call it first, so that commits are
// blocked only briefly for DeleteTopic.
func (o *Offsets) IndexTopics() error {
	_, err := o.GroupsOfTopic(uuid.Nil)
	return err
}

// DeleteTopic adds to a batch the deletion of all groups' offsets for a topic. No commit may be in flight.
func (o *Offsets) DeleteTopic(b *kv.Batch, topic uuid.UUID) error {
	groups, err := o.GroupsOfTopic(topic)
	if err != nil {
		return err
	}
	for _, group := range groups {
		b.ClearPrefix(topicOffsetsPrefix(group, topic))
	}
	b.OnCommit(func() { o.byTopic.Forget(topic) })
	return nil
}
