package standintest

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
)

// change calls do with a partition, under the lock. The server need not be running.
func (d *disk) change(streamName, topicName string, id uint32, do func(*partition)) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, t, status := d.find(identifier{name: streamName}, identifier{name: topicName})
	if status != 0 {
		return fmt.Errorf("standintest: %s/%s: status %d", streamName, topicName, status)
	}
	p := t.partition(id)
	if p == nil {
		return fmt.Errorf("standintest: %s/%s has no partition %d", streamName, topicName, id)
	}
	do(p)
	return nil
}

// Lose drops the last n messages of a partition, as a server does that is killed
// before it has saved them.
func (d *disk) Lose(streamName, topicName string, id uint32, n int) error {
	return d.change(streamName, topicName, id, func(p *partition) { p.lose(n) })
}

// Expire drops all messages of a partition below an offset, as retention does. If none is left, server 0.8 counts
// offsets from 0 again after a restart.
func (d *disk) Expire(streamName, topicName string, id uint32, first uint64) error {
	return d.change(streamName, topicName, id, func(p *partition) { p.expire(first) })
}

// Tear simulates a kill between the write of a message and that of its index entry. The next message gets the same
// offset as the torn one, and polls whose range includes that offset are refused.
//
// If the torn message is the first of a segment, it keeps its offset, and each index entry of that segment is off by
// one. The server then refuses polls that begin after the torn message. Polls that begin at or before it return it
// together with the later messages.
func (d *disk) Tear(streamName, topicName string, id uint32) error {
	return d.change(streamName, topicName, id, func(p *partition) {
		torn := make([]byte, headerSize, headerSize+4)
		binary.LittleEndian.PutUint64(torn[offsetAt:], p.next)
		binary.LittleEndian.PutUint64(torn[timestampAt:], d.appendTime(p))
		binary.LittleEndian.PutUint32(torn[payloadLengthAt:], 4)
		p.tear(append(torn, "torn"...))
	})
}

// Unreadable makes the server refuse the polls whose range includes an offset. status is usually 4100 or 4027.
func (d *disk) Unreadable(streamName, topicName string, id uint32, offset uint64, status uint32) error {
	return d.change(streamName, topicName, id, func(p *partition) { p.torn[offset] = tear{status: status} })
}

// Corrupt gives a wrong checksum to the batch of server 0.9 or 0.10 that has the first message with
// a text. Until repair is called, a poll returns only the messages before that batch, with
// status 0 and the true current offset. A waiting poll of server 0.10 that starts at that batch gets status 4011.
func (d *disk) Corrupt(text string) (repair func(), err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for p := range d.partitions {
		i := slices.IndexFunc(p.messages, func(m []byte) bool { return bytes.Contains(m[headerSize:], []byte(text)) })
		if i < 0 {
			continue
		}
		var batch []uint64
		for j, m := range p.messages {
			if p.time(j) == p.time(i) {
				batch = append(batch, offsetIn(m))
			}
		}
		p.setCorrupt(batch, true)
		return func() {
			d.mu.Lock()
			defer d.mu.Unlock()
			p.setCorrupt(batch, false)
		}, nil
	}
	return nil, fmt.Errorf("standintest: no message contains %q", text)
}
