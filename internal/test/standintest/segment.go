package standintest

import (
	"encoding/binary"
	"slices"
)

// segment models one segment file of Iggy 0.8. Its index has an entry for each message, and Iggy looks entries
// up by position, not by offset: it expects offset N in the entry at position N - start. A torn write, which
// leaves a message in the file without an entry, therefore breaks later reads.
type segment struct {
	start   uint64
	entries int
	bytes   uint64 // the size of its file
	// behind means that the segment's first message was torn. That message keeps the offset start, but has no entry.
	// For example, with start 100, entry 0 then describes offset 101, so a lookup of offset 101 finds 102.
	behind bool
}

func offsetIn(m []byte) uint64 { return binary.LittleEndian.Uint64(m[offsetAt:]) }

func (p *partition) last() *segment { return &p.segments[len(p.segments)-1] }

// take appends the messages of one request. Iggy checks a segment's size before it writes, so a segment that
// is already full still gets these messages, and is closed after them.
func (p *partition) take(messages [][]byte, now uint64, segmentSize uint64) {
	full := p.last().bytes >= segmentSize
	p.append(messages, now, randomID)
	if full {
		p.segments = append(p.segments, segment{start: p.next})
	}
}

// tear adds a message to the log file without an index entry.
func (p *partition) tear(m []byte) {
	// The torn message is the first of its segment, so it keeps its offset (see segment.behind).
	if s := p.last(); s.entries == 0 && !s.behind && !p.shifted {
		s.behind = true
		p.next++ // at startup, Iggy assumes that a non-empty file has a message
	}
	p.last().bytes += uint64(len(m))
	p.pending = append(p.pending, m)
}

// untear records that the pending torn messages precede the next message, which gets the given offset. It also
// decides with which status, if any, a poll of that offset fails.
func (p *partition) untear(offset uint64) {
	if p.pending == nil {
		return
	}
	t := tear{status: errInvalidOffset, bytes: p.pending}
	if s := p.last(); s.behind && s.entries == 0 && len(p.pending) == 1 {
		t.status = 0 // both have offsets of their own
	}
	if slices.ContainsFunc(p.pending, isPartial) {
		t.status, t.partial = 0, true
	}
	p.torn[offset], p.pending = t, nil
}

// read returns at most count messages from an offset on, as Iggy would find them. torn maps a position in
// found to the torn bytes that precede that message. If Iggy would refuse the poll, read returns only a
// status.
func (p *partition) read(from uint64, count uint32) (found [][]byte, torn map[int][][]byte, status uint32) {
	from = max(from, p.first)
	if p.shifted {
		if from < p.first+uint64(len(p.messages)) {
			status = errInvalidOffset
		}
		return nil, nil, status
	}
	torn = map[int][][]byte{}
	place := 0 // the index in p.messages of the segment's first message
	for i := range p.segments {
		s := &p.segments[i]
		if i+1 < len(p.segments) && p.segments[i+1].start <= from {
			place += s.entries
			continue
		}
		skip := int(max(from, s.start) - s.start)
		if skip >= s.entries {
			break
		}
		if s.behind && skip > 0 {
			return nil, nil, errInvalidOffset
		}
		part := p.messages[place+skip : place+s.entries]
		part = part[:min(len(part), int(count)-len(found))]
		if p.misplaced(part) {
			break
		}
		if status = p.collectTorn(torn, len(found), part); status != 0 {
			return nil, nil, status
		}
		if found = append(found, part...); len(found) == int(count) {
			break
		}
		place += s.entries
	}
	return found, torn, 0
}

// collectTorn adds to torn the torn bytes that precede any of the messages. at is the position of the first message
// in the response. If such bytes make Iggy refuse the poll, it returns that status, and otherwise 0.
func (p *partition) collectTorn(torn map[int][][]byte, at int, messages [][]byte) uint32 {
	for i, m := range messages {
		t, ok := p.torn[offsetIn(m)]
		if t.partial {
			t.status = checkPartial(slices.Concat(t.bytes...), messages[i:])
		}
		if t.status != 0 {
			return t.status
		}
		if ok {
			torn[at+i] = slices.Clone(t.bytes)
		}
	}
	return 0
}
