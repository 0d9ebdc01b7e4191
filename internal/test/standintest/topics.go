package standintest

import (
	"math"
	"slices"
)

const (
	// maxPartitions is the most partitions that one request can create.
	maxPartitions = 1000
	// createTopicNumbers is the length of what is between the stream and the name
	// in a CreateTopic: partitions, compression, expiry, size, replication.
	createTopicNumbers = 4 + 1 + 8 + 8 + 1
)

// totals are the bytes and the messages of a topic.
func (t *topic) totals() (size, messages uint64) {
	for _, p := range t.partitions {
		size += p.size
		messages += uint64(len(p.messages))
	}
	return size, messages
}

// is08 reports whether the topic is on server 0.8, which has no options.
func (t *topic) is08() bool { return t.explicit == nil }

// is010 reports whether the topic is on server 0.10, the only one that numbers its metadata writes.
func (t *topic) is010() bool { return t.createdOp != 0 }

// describe encodes a topic without its partitions. The layout depends on the server.
func (t *topic) describe(w *writer) {
	size, messages := t.totals()
	w.u32(t.id)
	w.u64(t.created.now)
	w.u32(uint32(len(t.partitions)))
	// Server 0.10 has these settings only among the options.
	if !t.is010() {
		w.u64(t.expiry)
		w.u8(t.compression)
		w.u64(t.maxSize)
	}
	if t.is08() {
		w.u8(t.replication)
	}
	w.u64(size)
	w.u64(messages)
	w.string8(t.name)
	if !t.is08() {
		w.string32(string(t.explicit.Append(nil)))
		w.string32(string(t.derived.Append(nil)))
	}
}

// describeAll encodes a topic and its partitions. The response to a creation reports no segments, for which
// withSegments is false. Otherwise server 0.8 reports one for each partition, and later servers the true number.
func (t *topic) describeAll(w *writer, withSegments bool) {
	t.describe(w)
	for id, p := range t.partitions {
		w.u32(uint32(id))
		w.u64(p.created.now)
		switch {
		case !withSegments:
			w.u32(0)
		case t.is08():
			w.u32(1)
		default:
			w.u32(uint32(len(p.segments)))
		}
		w.u64(p.current())
		w.u64(p.size)
		w.u64(uint64(len(p.messages)))
	}
}

// getTopic returns an empty response for a missing topic or stream.
func (cat *catalog) getTopic(_ *conn, body *reader) (uint32, []byte) {
	_, t, status := cat.disk.find(body.identifier(), body.identifier())
	if status != 0 {
		return 0, nil
	}
	var w writer
	t.describeAll(&w, true)
	return 0, w
}

func (cat *catalog) getTopics(c *conn, body *reader) (uint32, []byte) {
	var topics []*topic
	if st := cat.disk.stream(body.identifier()); st != nil {
		topics = slices.DeleteFunc(st.topics.all(), c.misses) // a lagging node lacks the newest
	}
	var w writer
	if cat.options.Build.is09() {
		w.u32(uint32(len(topics)))
	}
	for _, t := range topics {
		t.storedAt(c.node).describe(&w)
	}
	return 0, w
}

// settings reads what CreateTopic and UpdateTopic have in common.
func (t *topic) settings(body *reader) (status uint32) {
	t.compression = body.u8()
	t.expiry = body.u64()
	t.maxSize = body.u64()
	t.asked = [2]uint64{t.expiry, t.maxSize} // before the server puts its defaults in place of 0
	t.replication = max(body.u8(), 1)
	t.name = body.name()
	if body.failed == 0 && t.compression != 1 && t.compression != 2 {
		return errInvalidCommand
	}
	return body.failed
}

func (cat *catalog) createTopic(_ *conn, body *reader) (uint32, []byte) {
	at, count := body.identifier(), body.u32()
	t := &topic{created: stamp()}
	status := t.settings(body)
	st := cat.disk.stream(at)
	switch {
	case body.failed != 0:
		return body.failed, nil
	case count > maxPartitions:
		return errTooManyPartitions, nil
	case status != 0:
		return status, nil
	case st == nil:
		return errStreamNotFound, nil
	case t.maxSize != 0 && t.maxSize < cat.options.SegmentSize:
		return errInvalidTopicSize, nil
	case st.topicNamed(t.name) != nil:
		return errTopicExists, nil
	}
	t.defaults()
	t.grow(int(count), t.created)
	t.id = st.topics.add(t)
	var w writer
	t.describeAll(&w, false)
	return 0, w
}

// defaults replaces an expiry or size limit of 0 with the server's default, which is unlimited.
func (t *topic) defaults() {
	if t.expiry == 0 {
		t.expiry = math.MaxUint64
	}
	if t.maxSize == 0 {
		t.maxSize = math.MaxUint64
	}
}

func (t *topic) grow(n int, made created) {
	for range n {
		t.partitions = append(t.partitions, newPartition(made))
	}
}

func (cat *catalog) updateTopic(_ *conn, body *reader) (uint32, []byte) {
	streamID, topicID := body.identifier(), body.identifier()
	var read topic
	if status := read.settings(body); status != 0 {
		return status, nil
	}
	st, t, status := cat.disk.find(streamID, topicID)
	if status != 0 {
		return status, nil
	}
	if other := st.topicNamed(read.name); other != nil && other != t {
		return errTopicExists, nil
	}
	t.name, t.compression, t.expiry = read.name, read.compression, read.expiry
	t.maxSize, t.replication, t.asked = read.maxSize, read.replication, read.asked
	return 0, nil
}

func (cat *catalog) deleteTopic(_ *conn, body *reader) (uint32, []byte) {
	streamID, topicID := body.identifier(), body.identifier()
	if body.failed != 0 {
		return body.failed, nil
	}
	st, t, status := cat.disk.find(streamID, topicID)
	if status == 0 {
		cat.disk.vacate(st, t, 0) // a crash can leave the files to the next topic in this place
		st.topics.remove(t.id)
	}
	return status, nil
}

func (cat *catalog) createPartitions(_ *conn, body *reader) (uint32, []byte) {
	streamID, topicID, count := body.identifier(), body.identifier(), body.u32()
	if body.failed != 0 {
		return body.failed, nil
	}
	if count == 0 || count > maxPartitions {
		return errTooManyPartitions, nil
	}
	st, t, status := cat.disk.find(streamID, topicID)
	if status != 0 {
		return status, nil
	}
	if cat.exceedsLimit(count) {
		return errPartitionLimit, nil
	}
	t.grow(int(count), stamp())
	cat.disk.occupy(st, t, len(t.partitions)-int(count))
	return 0, nil
}

// exceedsLimit reports whether count more partitions would exceed Options.PartitionLimit.
func (cat *catalog) exceedsLimit(count uint32) bool {
	limit := cat.options.PartitionLimit
	return limit > 0 && len(slices.Collect(cat.disk.partitions))+int(count) > limit
}

func (cat *catalog) deletePartitions(_ *conn, body *reader) (uint32, []byte) {
	streamID, topicID, count := body.identifier(), body.identifier(), body.u32()
	if body.failed != 0 {
		return body.failed, nil
	}
	if count == 0 || cat.options.Build.is09() && count > maxPartitions {
		return errTooManyPartitions, nil
	}
	st, t, status := cat.disk.find(streamID, topicID)
	if status != 0 {
		return status, nil
	}
	if int(count) > len(t.partitions) {
		return errInvalidPartitions, nil
	}
	cat.disk.vacate(st, t, len(t.partitions)-int(count))
	t.partitions = t.partitions[:len(t.partitions)-int(count)]
	return 0, nil
}
