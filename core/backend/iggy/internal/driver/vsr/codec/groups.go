package codec

// externalGroup is the kind of a consumer whose group Iggy does not coordinate.
const externalGroup = 3

// GetGroups lists the consumer groups of a topic. A missing topic has none.
func GetGroups(stream, topic string) Request {
	return read(codeGetGroups, newWriter().id(stream).id(topic))
}

// DecodeGroupNames decodes the list.
func DecodeGroupNames(body []byte) ([]string, error) {
	return decodeGroups(body, func(uint32) bool { return true })
}

// DecodeIdleGroups is DecodeGroupNames for the groups without members.
func DecodeIdleGroups(body []byte) ([]string, error) {
	return decodeGroups(body, func(members uint32) bool { return members == 0 })
}

func decodeGroups(body []byte, wanted func(members uint32) bool) ([]string, error) {
	r := reader{rest: body}
	var names []string
	for r.more() {
		r.take(4 + 4) // id, partitions
		members := r.u32()
		name := r.name()
		if wanted(members) {
			names = append(names, name)
		}
	}
	return names, r.err
}

// ConsumerGroup is the kind of consumer that Iggy's own groups have, with every server.
const ConsumerGroup = 2

// GetGroupOffset asks for the offset of such a group. The response is empty if there is none.
func GetGroupOffset(group, stream, topic string, partition uint32) Request {
	return getOffset(ConsumerGroup, group, stream, topic, partition)
}

// GetExternalOffset asks for what StoreExternalOffset has stored. The response is empty if there
// is nothing, and may be if the node does not know the group.
func GetExternalOffset(group, stream, topic string, partition uint32) Request {
	return getOffset(externalGroup, group, stream, topic, partition)
}

// GetConsumerOffset asks for what StoreConsumerOffset has stored. The response is empty if there is nothing.
func GetConsumerOffset(consumer, stream, topic string, partition uint32) Request {
	return getOffset(singleConsumer, consumer, stream, topic, partition)
}

func getOffset(kind uint8, consumer, stream, topic string, partition uint32) Request {
	return read(codeGetConsumerOffset, newWriter().u8(kind).id(consumer).id(stream).id(topic).u8(1).u32(partition))
}

// DecodeOffset returns the stored offset in a response for a partition.
func DecodeOffset(body []byte, partition uint32) (uint64, error) {
	r := reader{rest: body}
	if id := r.u32(); id != partition {
		r.fail("offset of partition %d instead of %d", id, partition)
	}
	r.u64() // the partition's current offset
	stored := r.u64()
	return stored, r.err
}
