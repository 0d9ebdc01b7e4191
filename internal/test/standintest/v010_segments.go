package standintest

import "slices"

// This file has two things that happen to the segment files of server 0.10.0.

// Misindex damages the index entry of the message at an offset, until repair is called. A poll that begins there then
// skips count messages, without an error.
func (d *disk) Misindex(streamName, topicName string, id uint32, offset uint64, count int) (repair func(), err error) {
	set := func(count int) error {
		return d.change(streamName, topicName, id, func(p *partition) { p.misindexed = misindexed{offset, count} })
	}
	return func() { _ = set(0) }, set(count) // a deleted partition needs no repair
}

// misindexed is a damaged index entry. The zero value has no effect.
type misindexed struct {
	offset uint64
	skips  int
}

// apply returns what a poll gets in place of the messages that it should.
func (m misindexed) apply(found [][]byte) [][]byte {
	if len(found) == 0 || offsetIn(found[0]) != m.offset {
		return found
	}
	return found[min(m.skips, len(found)):]
}

// deletedSegment is the segment that was deleted last, to which the write-ahead log still has a link.
type deletedSegment struct {
	segment
	messages [][]byte
}

// LinkBack brings back the segment of a partition that was deleted last, as scripts/repair-iggy-0.10.sh does.
func (d *disk) LinkBack(streamName, topicName string, id uint32) error {
	return d.change(streamName, topicName, id, func(p *partition) {
		if len(p.deleted.messages) == 0 {
			return
		}
		for _, m := range p.deleted.messages {
			p.size += uint64(len(m))
		}
		p.messages, p.segments = slices.Concat(p.deleted.messages, p.messages), slices.Insert(p.segments, 0, p.deleted.segment)
		p.first, p.deleted = p.deleted.start, deletedSegment{}
	})
}
