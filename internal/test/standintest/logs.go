package standintest

import (
	"encoding/binary"
)

// logs serves sends, polls and consumer offsets. The server's mu is held in all of its methods.
type logs struct {
	options  Options
	disk     *disk
	cluster  *cluster
	sessions *sessions
	rules    *rules
	changes  *changes
	// exit ends the server.
	exit func()
}

// changes wakes waiting polls when something has changed. The server's mu guards it.
type changes struct {
	// next is closed and replaced at every write.
	next chan struct{}
}

func (c *changes) notify() {
	close(c.next)
	c.next = make(chan struct{})
}

// append executes a send.
func (l *logs) append(r *send) uint32 {
	stream, t, status := l.disk.find(r.stream, r.topic)
	if status != 0 {
		return status
	}
	p := t.pick(r)
	if p == nil {
		return errPartitionNotFound
	}
	return p.write(r.messages, l.disk.appendTime(p), l.options.SegmentSize, l.disk.full && stream.name != l.disk.spared)
}

// poll serves a poll of server 0.8. The response has the partition, the current offset, the count and the messages.
func (l *logs) poll(_ *conn, body *reader) (uint32, []byte) {
	r := body.poll()
	if body.failed != 0 {
		return body.failed, nil
	}
	_, t, status := l.disk.find(r.stream, r.topic)
	if status != 0 {
		return status, nil
	}
	p := t.partition(r.partition)
	if p == nil {
		return errPartitionNotFound, nil
	}
	found, torn, status := p.poll(r)
	if status != 0 {
		return status, nil
	}
	if r.commit && len(found) > 0 {
		p.offsets[r.consumer] = binary.LittleEndian.Uint64(found[len(found)-1][offsetAt:])
	}
	var w writer
	w.u32(r.partition)
	w.u64(p.current())
	w.u32(uint32(len(found)))
	for i, m := range found {
		for _, garbage := range torn[i] {
			w = append(w, garbage...)
		}
		w = append(w, m...)
	}
	return 0, w
}
