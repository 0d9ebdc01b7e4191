package standintest

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/iggykafka/gateway/internal/test/vsrtest"
)

// StoredTopic is a topic as another server has stored it.
type StoredTopic struct {
	Stream, Name string
	ID           uint32
	CreatedAt    uint64 // µs since the epoch
	Expiry       uint64 // µs
	MaxSize      uint64 // bytes
	// Partitions holds the messages of each partition, in the form in which a poll of server 0.8 returns them. Only
	// later servers accept gaps between their offsets.
	Partitions [][][]byte
	// Incarnations has that of each partition of server 0.10, because the gateway remembers it.
	Incarnations []uint64 `json:",omitempty"`
}

// Load adds a topic, and its stream if that is missing. Unlike requests, it keeps
// the topic's ID and creation time and the messages' IDs and timestamps. Load the
// topics of a stream in the order of their IDs. On servers 0.9 and 0.10, the topic syncs every send.
func (cat *catalog) Load(stored StoredTopic) error {
	cat.mu.Lock()
	defer cat.mu.Unlock()
	d, made := cat.disk, created{now: stored.CreatedAt, logged: stored.CreatedAt}
	const noCompression = 1
	t := &topic{
		id: stored.ID, name: stored.Name, created: made, compression: noCompression, replication: 1,
		expiry: stored.Expiry, maxSize: stored.MaxSize, asked: [2]uint64{stored.Expiry, stored.MaxSize},
	}
	t.grow(len(stored.Partitions), made)
	if cat.options.Build.is09() {
		cat.loadOptions(t)
	}
	if cat.options.Build.is010() {
		t.createdOp = cat.cluster.log.commit(anyNode)
		cat.cluster.place(t, t.replicationFactor())
		for i, incarnation := range stored.Incarnations {
			t.partitions[i].incarnation = incarnation
			for cat.cluster.log.end() < incarnation { // it is a position in that log
				cat.cluster.log.commit(anyNode)
			}
		}
	}
	for i, messages := range stored.Partitions {
		if p := t.partitions[i]; !p.load(messages, cat.options) {
			return fmt.Errorf("standintest: %s/%s, partition %d: invalid message at offset %d", stored.Stream, stored.Name, i, p.next)
		}
	}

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

// loadOptions gives a topic of server 0.9 or 0.10 its retention as options, and the highest durability.
func (cat *catalog) loadOptions(t *topic) {
	options := vsrtest.Options{vsrtest.Expiry: vsrtest.Uint64(t.expiry), vsrtest.MaxSize: vsrtest.Uint64(t.maxSize), vsrtest.SaveAfter: vsrtest.Uint32(1)}
	if cat.options.Build == Build09Prerelease {
		options[vsrtest.Fsync] = vsrtest.Bool(true)
	} else {
		options[vsrtest.Durability] = vsrtest.Text("persisted")
	}
	t.explicit, t.derived = vsrtest.Options{}, cat.defaultOptions()
	t.setOptions(options)
}

// load fills an empty partition, and reports whether all messages were valid.
func (p *partition) load(messages [][]byte, o Options) bool {
	for i, m := range messages {
		if size, status := checkMessage(m); status != 0 || size != uint64(len(m)) {
			return false
		}
		offset, timestamp := offsetIn(m), binary.LittleEndian.Uint64(m[timestampAt:])
		if i == 0 { // earlier segments may be deleted
			p.first, p.next, p.segments[0].start = offset, offset, offset
		}
		if offset < p.next || offset > p.next && !o.Build.is09() {
			return false
		}
		if o.Build.is010() {
			p.loadIntoBatch(offset, timestamp)
		}
		kept := bytes.Clone(m)
		p.next = offset
		p.take([][]byte{kept}, timestamp, o.SegmentSize)
		copy(kept[idAt:offsetAt], m[idAt:]) // server 0.9 stores the ID 0, which a send to 0.8 replaces
	}
	return true
}

// loadIntoBatch records the batch of the next message. The messages of one send have the same timestamp.
func (p *partition) loadIntoBatch(offset, timestamp uint64) {
	b := p.batches[offset-1]
	if b == nil || p.time(len(p.messages)-1) != timestamp {
		b = &storedBatch{base: offset}
	}
	b.count++
	p.batches[offset] = b
}
