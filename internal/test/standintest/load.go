package standintest

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
)

// StoredTopic is a topic as another server has stored it.
type StoredTopic struct {
	Stream, Name string
	ID           uint32
	CreatedAt    uint64 // µs since the epoch
	Expiry       uint64 // µs
	MaxSize      uint64 // bytes
	// Partitions holds the messages of each partition, without gaps, in the
	// form in which a poll returns them.
	Partitions [][][]byte
}

// Load adds a topic, and its stream if that is missing. Unlike requests, it keeps
// the topic's ID and creation time and the messages' IDs and timestamps. Load the
// topics of a stream in the order of their IDs.
func (d *disk) Load(stored StoredTopic) error {
	if d.options.Build.is09() {
		return errors.New("standintest: only server 0.8 loads a dump")
	}
	made := created{now: stored.CreatedAt, logged: stored.CreatedAt}
	const noCompression = 1
	t := &topic{
		id: stored.ID, name: stored.Name, created: made, compression: noCompression, replication: 1,
		expiry: stored.Expiry, maxSize: stored.MaxSize, asked: [2]uint64{stored.Expiry, stored.MaxSize},
	}
	t.grow(len(stored.Partitions), made)
	for i, messages := range stored.Partitions {
		p := t.partitions[i]
		if len(messages) > 0 && len(messages[0]) >= headerSize { // earlier segments may be deleted
			p.first = offsetIn(messages[0])
			p.next, p.segments[0].start = p.first, p.first
		}
		for _, m := range messages {
			if size, status := checkMessage(m); status != 0 || size != uint64(len(m)) || offsetIn(m) != p.next {
				return fmt.Errorf("standintest: %s/%s, partition %d: invalid message at offset %d", stored.Stream, stored.Name, i, p.next)
			}
			kept := bytes.Clone(m)
			p.take([][]byte{kept}, binary.LittleEndian.Uint64(m[timestampAt:]), d.options.SegmentSize)
			copy(kept[idAt:offsetAt], m[idAt:]) // server 0.9 stores the ID 0, which a send to 0.8 replaces
		}
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	st := d.streamNamed(stored.Stream)
	if st == nil {
		st = &stream{name: stored.Stream, created: made}
		st.id = d.streams.add(st)
	}
	if st.topicNamed(t.name) != nil || int(t.id) < len(st.topics.entries) {
		return fmt.Errorf("standintest: %s/%s: the name is taken, or ID %d is out of order", stored.Stream, stored.Name, t.id)
	}
	for gap := len(st.topics.entries); gap < int(t.id); gap++ {
		st.topics.entries, st.topics.free = append(st.topics.entries, nil), append(st.topics.free, uint32(gap))
	}
	st.topics.entries = append(st.topics.entries, t)
	return nil
}
