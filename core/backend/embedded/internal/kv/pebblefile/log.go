// Package pebblefile reads the files of a Pebble database directly. Pebble
// treats the first invalid byte of its last write-ahead log, or of its
// manifest, as a write torn by a crash, and drops what follows. Inspect
// distinguishes torn writes from corruption, and Salvage recovers what is
// intact from a database that Pebble cannot open.
package pebblefile

import (
	"encoding/binary"
	"slices"
)

// A write-ahead log or manifest is a sequence of blocks. A record is split into
// chunks that do not cross a block boundary. Each chunk begins with a checksum, a
// length and a type, at bytes 0, 4 and 6. In a write-ahead log, the number of the log
// follows, because a reused file still holds chunks of older logs.
const (
	blockSize      = 32 << 10
	manifestHeader = 4 + 2 + 1
	walHeader      = manifestHeader + 4
	sectorSize     = 512
)

// These values say which part of its record a chunk holds. In a manifest, the value is the chunk's
// type. In a write-ahead log, the type is 4 higher.
const (
	wholeChunk = iota + 1
	firstChunk
	middleChunk
	lastChunk
)

// logFile is the content of a write-ahead log or a manifest. number is the number of the log, and 0
// for a manifest.
type logFile struct {
	data   []byte
	number uint32
}

// logContent holds the intact records of a logFile, and says where its damage begins.
type logContent struct {
	records              [][]byte
	invalidAt            int  // position of the first invalid chunk, or -1
	recordsBeforeInvalid int  // number of records before invalidAt, or of all records if it is -1
	closed               bool // the end-of-file marker of a write-ahead log was found
}

// resumes reports whether something valid follows the first invalid chunk.
func (c logContent) resumes() bool {
	return c.invalidAt >= 0 && (c.closed || c.recordsBeforeInvalid < len(c.records))
}

// headerSize returns the size of a chunk's header in this file.
func (l logFile) headerSize() int {
	if l.number == 0 {
		return manifestHeader
	}
	return walHeader
}

// restOfBlock returns the bytes from a position to the end of its block.
func (l logFile) restOfBlock(pos int) []byte {
	return l.data[pos:min(pos-pos%blockSize+blockSize, len(l.data))]
}

// chunk returns the chunk that b begins with, including its header, and which part of its record it
// holds. It returns nil if there is no valid chunk. The chunk may belong to an older log.
func (l logFile) chunk(b []byte) (chunk []byte, part int) {
	if len(b) < l.headerSize() {
		return nil, 0
	}
	size := l.headerSize() + int(binary.LittleEndian.Uint16(b[4:]))
	part = int(b[6])
	if l.number != 0 {
		part -= lastChunk // the types in a write-ahead log are 4 higher
	}
	// The checksum covers everything from the type at byte 6 to the end of the chunk.
	if part < wholeChunk || part > lastChunk || size > len(b) || binary.LittleEndian.Uint32(b) != checksum(b[6:size]) {
		return nil, 0
	}
	return b[:size], part
}

// owns reports whether a chunk is valid and belongs to this log, not to an earlier use of the file.
func (l logFile) owns(chunk []byte) bool {
	return chunk != nil && (l.number == 0 || binary.LittleEndian.Uint32(chunk[manifestHeader:]) == l.number)
}

// endsAt reports whether b begins with the end-of-file marker of a write-ahead log. That is a chunk
// header with a zero checksum and length, the type of a whole record (wholeChunk plus 4), and the
// next log number.
func (l logFile) endsAt(b []byte) bool {
	return l.number != 0 && len(b) >= walHeader && allZero(b[:6]) && b[6] == lastChunk+wholeChunk &&
		binary.LittleEndian.Uint32(b[manifestHeader:]) == l.number+1
}

// read returns every complete record, including those after invalid bytes.
func (l logFile) read() logContent {
	c := logContent{invalidAt: -1}
	var record []byte // nil unless the chunks of a record have been valid so far
	for pos := 0; pos < len(l.data) && !c.closed; {
		b := l.restOfBlock(pos)
		chunk, part := l.chunk(b)
		switch {
		case l.owns(chunk):
			if part == wholeChunk || part == firstChunk {
				record = []byte{}
			}
			if record != nil {
				record = append(record, chunk[l.headerSize():]...)
			}
			if record != nil && (part == wholeChunk || part == lastChunk) {
				c.records, record = append(c.records, record), nil
			}
			pos += len(chunk)
		case l.endsAt(b):
			c.closed = true
		case len(b) < manifestHeader, len(b) < l.headerSize() && allZero(b[:manifestHeader]):
			// The rest of the block is padding, because it is too short for a header.
			pos += len(b)
		default:
			if c.invalidAt < 0 {
				c.invalidAt, c.recordsBeforeInvalid = pos, len(c.records)
			}
			// Drop the incomplete record, and search for the next valid chunk: after this chunk if
			// it belongs to an older log, and otherwise at the next byte.
			record = nil
			pos += max(len(chunk), 1)
		}
	}
	if c.invalidAt < 0 {
		c.recordsBeforeInvalid = len(c.records)
	}
	return c
}

// flippedBit checks whether a single flipped bit explains the invalid chunk at pos. It returns the
// index of that bit, counted from the start of the file, or -1.
func (l logFile) flippedBit(pos int) int {
	b := append([]byte{}, l.restOfBlock(pos)...)
	if len(b) < l.headerSize() {
		return -1
	}
	flipFixes := func(bit int) bool {
		flip(b, bit)
		chunk, _ := l.chunk(b)
		ok := l.owns(chunk)
		flip(b, bit)
		return ok
	}
	// Try each bit of the checksum, the length and the type.
	for bit := range 8 * manifestHeader {
		if flipFixes(bit) {
			return 8*pos + bit
		}
	}
	// Otherwise those fields are intact, and findFlip can locate the bit from the checksum.
	size := l.headerSize() + int(binary.LittleEndian.Uint16(b[4:]))
	if size > len(b) {
		return -1
	}
	if bit := findFlip(b[6:size], binary.LittleEndian.Uint32(b)); bit >= 0 && flipFixes(8*6+bit) {
		return 8*(pos+6) + bit
	}
	return -1
}

// unwritten reports whether the given bit, a result of flippedBit(pos), lies in a sector that is
// all zeros from pos on, and so was probably never written. Without this check, a torn chunk whose
// missing end had only one bit set would be mistaken for a chunk with a flipped bit.
func (l logFile) unwritten(pos, bit int) bool {
	start := bit / 8 / sectorSize * sectorSize
	return allZero(l.data[max(start, pos):min(start+sectorSize, len(l.data))])
}

func allZero(b []byte) bool { return !slices.ContainsFunc(b, func(c byte) bool { return c != 0 }) }
