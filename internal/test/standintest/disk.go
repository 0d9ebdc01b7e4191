package standintest

import (
	"encoding/binary"
	"slices"
	"sync"
	"time"
)

// pageSize is the unit in which the disk is allocated.
const pageSize = 4096

// disk holds the streams, which survive the server's process, and damages them on demand.
type disk struct {
	mu      *sync.Mutex
	options Options

	streams slab[stream]
	files   files
	full    bool
	spared  string        // a stream whose sends succeed even on a full disk
	skew    time.Duration // of the clock that stamps messages
	synced  time.Time     // when all data was last synced, by that clock; a power failure spares earlier messages
	// size is the size of the disk after LimitDisk, or 0. room is how much of it the server's files may use.
	size, room uint64
}

// FillDisk makes every send fail that does not fit in the last page of its segment.
func (d *disk) FillDisk() { d.setFull(true, "") }

// FillDiskExcept is FillDisk for server 0.8, except that the sends to one stream always fit.
func (d *disk) FillDiskExcept(stream string) { d.setFull(true, stream) }

// FreeDisk undoes FillDisk.
func (d *disk) FreeDisk() { d.setFull(false, "") }

func (d *disk) setFull(full bool, spared string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.full, d.spared, d.size = full, spared, 0
}

// failedWrites is what failed sends leave in a partition until the next start.
//
// Iggy assigns offsets and file positions before it writes, and does not take them
// back. The index entries of all later messages therefore point to the wrong bytes.
type failedWrites struct {
	inFlight [][]byte // the messages of the last send, if it failed; polls return them
	unsaved  int      // messages at the end of the log whose index entries are not on disk
	partial  []byte   // what the last failed send wrote to the segment
	indexed  bool     // a later send succeeded, and saved the wrong index entries
}

// write executes a send on a disk that may be full, and returns its status.
func (p *partition) write(messages [][]byte, now, segmentSize uint64, full bool) uint32 {
	free, size := -p.last().bytes%pageSize, uint64(0) // the unused bytes of the segment's last page
	for _, m := range messages {
		size += uint64(len(m))
	}
	// The send fails, but keeps its offsets, and fills the rest of the page (see failedWrites).
	if full && size > free {
		p.append(messages, now, randomID)
		p.last().bytes -= size
		if p.failed == nil {
			p.failed = &failedWrites{}
		}
		p.failed.inFlight, p.failed.partial = messages, slices.Concat(messages...)[:free]
		p.failed.unsaved += len(messages)
		p.misplace(messages)
		return errCannotWriteToFile
	}
	p.take(messages, now, segmentSize)
	if p.failed != nil {
		p.failed = &failedWrites{indexed: true}
		p.misplace(messages)
	} else if p.misplaceNext {
		p.misplace(messages[:1])
	}
	p.misplaceNext = false
	return 0
}

// misplace gives messages index entries that point beyond the end of the segment.
func (p *partition) misplace(messages [][]byte) {
	for _, m := range messages {
		p.torn[offsetIn(m)] = tear{misplaced: true}
	}
}

// misplaced reports whether any of the messages has such an entry. Iggy returns
// nothing for the whole range in that case.
func (p *partition) misplaced(messages [][]byte) bool {
	return slices.ContainsFunc(messages, func(m []byte) bool { return p.torn[offsetIn(m)].misplaced })
}

// inFlight returns the messages that polls get from memory.
func (p *partition) inFlight() [][]byte {
	if p.failed == nil {
		return nil
	}
	return p.failed.inFlight
}

// forgetFailedWrites applies a restart to the failed sends. Their messages are gone, and any bytes that were written
// stay in the segment as a torn write.
func (p *partition) forgetFailedWrites() {
	f := p.failed
	if f == nil {
		return
	}
	p.failed, p.misplaceNext = nil, f.indexed
	p.lose(f.unsaved)
	if len(f.partial) > 0 {
		p.tear(f.partial)
	}
}

// checkPartial returns the status of a poll that reads the bytes of a partly written send, followed by the given
// messages. Iggy splits those bytes by the lengths in their headers. A message that spans both parts fails its
// checksum. One that reaches beyond all the bytes is returned unchecked.
func checkPartial(partial []byte, messages [][]byte) uint32 {
	read := slices.Concat(partial, slices.Concat(messages...))
	for len(read) >= headerSize {
		length := headerSize + uint64(binary.LittleEndian.Uint32(read[userHeaderLenAt:])) + uint64(binary.LittleEndian.Uint32(read[payloadLengthAt:]))
		switch {
		case length > uint64(len(read)):
			return 0
		case length > uint64(len(partial)):
			return errInvalidChecksum
		}
		read, partial = read[length:], partial[length:]
	}
	return 0
}

// isPartial reports whether torn bytes are something other than one whole message.
func isPartial(b []byte) bool {
	length, status := checkMessage(b)
	return status != 0 || length != uint64(len(b))
}

// ended applies the end of the process to the state. The server's mu is held.
func (d *disk) ended(killed bool) {
	for p := range d.partitions {
		if d.options.Build.is09() {
			p.ended09(killed)
		}
		if killed {
			p.lose(d.options.LoseOnKill)
			p.forgetLostWrites()
		}
	}
}
