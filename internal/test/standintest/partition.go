package standintest

import "encoding/binary"

// This file holds a partition's log, in the layout of server 0.8. segment.go and disk.go add the effects of torn and
// failed writes, and v09_messages.go and v010_writes.go what later servers do differently.

// The header of a message has a checksum, an ID, an offset, a timestamp, an origin timestamp, the lengths of the user
// headers and of the payload, and a reserved field. These are positions in it, and Iggy's limits.
const (
	headerSize        = 64
	idAt              = 8
	offsetAt          = 24
	timestampAt       = 32
	userHeaderLenAt   = 48
	payloadLengthAt   = 52
	maxPayload        = 64_000_000
	maxUserHeaders    = 100_000
	messageIndexBytes = 16
)

// partition is a log.
type partition struct {
	created  created
	first    uint64   // the offset of messages[0], or of the next message when there is none
	messages [][]byte // as they are sent in replies
	segments []segment
	size     uint64 // the bytes of messages
	offsets  map[consumer]uint64
	torn     map[uint64]tear
	// pending has the torn messages at the end of the log. The next message will follow them in the file (see
	// untear).
	pending [][]byte
	next    uint64 // the offset of the next message
	// shifted means that server 0.8 has restarted while all messages of this log had expired. It then assigns offsets
	// from 0 again, while the segment still starts at first. So polls by offset do not find the new messages.
	shifted bool
	failed  *failedWrites // nil unless a send has failed since the start
	// misplaceNext says that the index ends with wrong entries, which makes the next
	// message unreadable too.
	misplaceNext bool
	state09
	partition010
}

type consumer struct {
	kind uint8
	id   identifier
}

// tear describes damage at one offset. bytes are the torn messages that precede the offset's own message in the file.
// If status is not 0, polls by offset fail with it, and only polls by timestamp return those bytes. Otherwise every
// poll returns them.
type tear struct {
	status    uint32
	bytes     [][]byte
	partial   bool // bytes end within a message; the status depends on the poll
	misplaced bool // see partition.misplace
}

func newPartition(made created) *partition {
	return &partition{created: made, segments: make([]segment, 1), offsets: map[consumer]uint64{}, torn: map[uint64]tear{}}
}

// current returns the offset of the last message, or 0 if there never was one.
func (p *partition) current() uint64 { return max(p.next, 1) - 1 }

// append adds valid messages, and gives them their offsets and the time now. id supplies any missing message IDs.
func (p *partition) append(messages [][]byte, now uint64, id func() [16]byte) {
	for _, m := range messages {
		offset := p.next
		binary.LittleEndian.PutUint64(m[offsetAt:], offset)
		binary.LittleEndian.PutUint64(m[timestampAt:], now)
		if [16]byte(m[idAt:offsetAt]) == ([16]byte{}) {
			random := id()
			copy(m[idAt:], random[:])
		}
		p.untear(offset)
		p.size += uint64(len(m))
		p.last().entries++
		p.last().bytes += uint64(len(m))
		p.messages = append(p.messages, m)
		p.next++
	}
}

// lose drops the last n messages, as if they had never been sent.
func (p *partition) lose(n int) {
	for range min(n, len(p.messages)) {
		for p.last().entries == 0 {
			if p.last().behind {
				p.pending = nil
				p.next--
			}
			p.segments = p.segments[:len(p.segments)-1]
		}
		last := len(p.messages) - 1
		p.drop(p.messages[last])
		p.messages = p.messages[:last]
		p.last().entries--
		p.next--
	}
}

func (p *partition) drop(m []byte) {
	p.size -= uint64(len(m))
	delete(p.torn, offsetIn(m))
}

// expire drops all messages below an offset, as retention does.
func (p *partition) expire(first uint64) {
	// Unless resumeAt is 0, the log can have offset gaps. The first message may then lie beyond p.first, so its own
	// offset is checked too.
	for len(p.messages) > 0 && p.first < first && (p.resumeAt == 0 || offsetIn(p.messages[0]) < first) {
		m := p.messages[0]
		p.drop(m)
		p.messages = p.messages[1:]
		for p.segments[0].entries == 0 {
			p.segments = p.segments[1:]
		}
		s := &p.segments[0]
		s.entries--
		s.start, s.behind = offsetIn(m)+1, false
		if s.entries == 0 && len(p.segments) > 1 {
			p.segments = p.segments[1:]
		}
		p.first = p.segments[0].start
	}
}

// restore applies a start of server 0.8 to the log, with two faults of that server. If all messages have expired, the
// log restarts at offset 0 (see shifted). At the start after that, the server derives the log's end from the index,
// whose offsets are relative to first and have 32 bits. If the last offset is below first, the difference wraps
// around, and the end jumps beyond 2^32.
func (p *partition) restore() {
	p.forgetFailedWrites()
	switch {
	case len(p.messages) == 0 && p.first > 0 && !p.last().behind:
		p.shifted, p.next = true, 0
	case p.shifted:
		p.next = p.first + uint64(uint32(p.next-1-p.first)) + 1
	}
}
