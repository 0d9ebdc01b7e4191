package codec

import iggcon "github.com/apache/iggy/foreign/go/contracts"

// This file decodes the responses of server 0.8 whose layouts later servers have changed. Only package v08 uses it.

// Topic08 is a topic as server 0.8 describes it.
type Topic08 struct {
	iggcon.Topic
	// ReplicationFactor has no effect, but an update of the topic replaces it.
	ReplicationFactor uint8
	// Partitions is nil in a list of topics.
	Partitions []iggcon.PartitionContract
}

// DecodeStreamNames08 decodes the list of streams.
func DecodeStreamNames08(body []byte) ([]string, error) {
	r := reader{rest: body}
	var names []string
	for r.more() {
		names = append(names, r.stream().Name)
	}
	return names, r.err
}

// DecodeTopics08 decodes the list of a stream's topics.
func DecodeTopics08(body []byte) ([]Topic08, error) {
	r := reader{rest: body}
	var topics []Topic08
	for r.more() {
		topics = append(topics, r.topic08())
	}
	return topics, r.err
}

// DecodeTopic08 decodes a topic and its partitions.
func DecodeTopic08(body []byte) (Topic08, error) {
	r := reader{rest: body}
	t := r.topic08()
	for r.more() {
		t.Partitions = append(t.Partitions, r.partition())
	}
	return t, r.err
}

func (r *reader) topic08() Topic08 {
	t := Topic08{Topic: iggcon.Topic{Id: r.u32(), CreatedAt: r.u64(), PartitionsCount: r.u32()}}
	t.MessageExpiry, t.CompressionAlgorithm, t.MaxTopicSize = iggcon.Duration(r.u64()), r.u8(), r.u64()
	t.ReplicationFactor = r.u8()
	t.Size, t.MessagesCount, t.Name = r.u64(), r.u64(), r.name()
	return t
}

// DecodeUser08 decodes a user and its permissions.
func DecodeUser08(body []byte) (iggcon.UserInfoDetails, error) {
	r := reader{rest: body}
	return r.withPermissions(r.userHead())
}

// DecodeUsers08 decodes the list of users.
func DecodeUsers08(body []byte) ([]iggcon.UserInfo, error) {
	r := reader{rest: body}
	var users []iggcon.UserInfo
	for r.more() {
		users = append(users, r.userHead())
	}
	return users, r.err
}
