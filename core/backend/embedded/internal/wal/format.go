package wal

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"github.com/google/uuid"
)

// Segment identifies a segment file that appends have written.
type Segment struct {
	Topic     uuid.UUID
	Partition int32
	Base      int64
}

// Entry is a copy of the bytes at a position of a segment.
type Entry struct {
	Segment
	Position int64
	Data     []byte
}

func (e Entry) end() int64 { return e.Position + int64(len(e.Data)) }

const (
	groupHeaderSize = 8 + 4 + 4
	entryHeaderSize = 16 + 4 + 8 + 8 + 4
	nameFormat      = "%016x-%016x.wal"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// fileID is what a file's name says.
type fileID struct{ sequence, salt uint64 }

func (id fileID) name() string { return fmt.Sprintf(nameFormat, id.sequence, id.salt) }

func parseName(name string) (id fileID, ok bool) {
	_, err := fmt.Sscanf(name, nameFormat, &id.sequence, &id.salt)
	return id, err == nil && id.name() == name
}

// beginGroup returns an empty group in buf. Its header is filled in by sealGroup.
func beginGroup(buf []byte) []byte { return append(buf[:0], make([]byte, groupHeaderSize)...) }

func appendEntry(group []byte, e Entry) []byte {
	group = append(group, e.Topic[:]...)
	group = binary.BigEndian.AppendUint32(group, uint32(e.Partition))
	group = binary.BigEndian.AppendUint64(group, uint64(e.Base))
	group = binary.BigEndian.AppendUint64(group, uint64(e.Position))
	group = binary.BigEndian.AppendUint32(group, uint32(len(e.Data)))
	return append(group, e.Data...)
}

func sealGroup(group []byte, salt uint64) []byte {
	entries := group[groupHeaderSize:]
	binary.BigEndian.PutUint64(group, salt)
	binary.BigEndian.PutUint32(group[8:], uint32(len(entries)))
	binary.BigEndian.PutUint32(group[12:], crc32.Checksum(entries, castagnoli))
	return group
}

// contents is the result of parsing a file.
type contents struct {
	entries map[Segment][]location // in the order of their positions
	intact  int64                  // the length of the valid groups
	damaged bool                   // a group that was synced is invalid
	tail    Flaw                   // of the bytes after the last valid group; 0 if there are only zeros
}

// location says where an entry's data is in the file. The data itself is not kept, because it would take too much
// memory.
type location struct {
	position int64 // in the segment
	offset   int64 // in the file
	size     uint32
	crc      uint32 // of the data when it was parsed, because a second read may return other bytes
}

// parser reads a file, one group at a time.
type parser struct {
	contents
	in     io.ReaderAt
	length int64
	mark   []byte // the salt, with which each group begins
	buf    []byte
}

// searchSize is how much is read at a time in search of the next group.
const searchSize = 64 << 10

// parse finds the entries of the valid groups in a file of a length.
func parse(in io.ReaderAt, length int64, salt uint64) (contents, error) {
	p := parser{in: in, length: length, mark: binary.BigEndian.AppendUint64(nil, salt)}
	p.entries = map[Segment][]location{}
	for offset := int64(0); offset < length; {
		size, err := p.group(offset)
		p.intact += size
		offset += size
		if size == 0 && err == nil {
			offset, err = p.skipInvalid(offset)
		}
		if err != nil {
			return contents{}, err
		}
	}
	return p.contents, nil
}

// skipInvalid skips the invalid group at offset, and returns where to continue. If another group follows, the invalid
// one had been synced, so the file is damaged. Otherwise it is the file's tail, which judgeTail classifies.
func (p *parser) skipInvalid(offset int64) (int64, error) {
	next, err := p.search(offset + 1)
	if err != nil {
		return 0, err
	}
	if next < p.length {
		p.damaged = true
		return next, nil
	}
	p.tail, err = p.judgeTail(offset)
	return next, err
}

// read returns bytes that are valid until the next call.
func (p *parser) read(offset, size int64) ([]byte, error) {
	p.buf = slices.Grow(p.buf[:0], int(size))[:size]
	return p.buf, readAt(p.in, p.buf, offset)
}

func readAt(in io.ReaderAt, data []byte, offset int64) error {
	if n, err := in.ReadAt(data, offset); n < len(data) || err != io.EOF {
		return err
	}
	return nil
}

// search returns the first position, at or after offset, at which the file has the salt that begins a group. If there
// is none, it returns the file's length.
func (p *parser) search(offset int64) (int64, error) {
	for ; offset < p.length; offset += searchSize {
		data, err := p.read(offset, min(searchSize+int64(len(p.mark)), p.length-offset))
		if i := bytes.Index(data, p.mark); i >= 0 || err != nil {
			return offset + int64(i), err
		}
	}
	return p.length, nil
}

// group adds the entries of the group at an offset, and returns its size, or 0 if it is invalid.
func (p *parser) group(offset int64) (size int64, _ error) {
	if p.length-offset < groupHeaderSize {
		return 0, nil
	}
	header, err := p.read(offset, groupHeaderSize)
	if err != nil {
		return 0, err
	}
	size = groupHeaderSize + int64(binary.BigEndian.Uint32(header[8:]))
	crc := binary.BigEndian.Uint32(header[12:])
	if !bytes.HasPrefix(header, p.mark) || size > p.length-offset {
		return 0, nil
	}
	body, err := p.read(offset+groupHeaderSize, size-groupHeaderSize)
	if err != nil || crc32.Checksum(body, castagnoli) != crc {
		return 0, err
	}
	entries, ok := parseEntries(body)
	if !ok {
		return 0, nil
	}
	offset += groupHeaderSize
	for _, e := range entries {
		at := location{e.Position, offset + entryHeaderSize, uint32(len(e.Data)), crc32.Checksum(e.Data, castagnoli)}
		p.entries[e.Segment] = append(p.entries[e.Segment], at)
		offset = at.offset + int64(at.size)
	}
	return size, nil
}

// parseEntries parses the body of a group. The entries' data points into body.
func parseEntries(body []byte) (entries []Entry, ok bool) {
	for rest := body; len(rest) > 0; {
		if len(rest) < entryHeaderSize {
			return nil, false
		}
		e := Entry{Position: int64(binary.BigEndian.Uint64(rest[28:]))}
		e.Segment = Segment{uuid.UUID(rest), int32(binary.BigEndian.Uint32(rest[16:])), int64(binary.BigEndian.Uint64(rest[20:]))}
		e.Data, ok = cut(rest[entryHeaderSize:], rest[36:])
		if !ok || e.Position < 0 || e.end() < 0 {
			return nil, false
		}
		entries, rest = append(entries, e), rest[entryHeaderSize+len(e.Data):]
	}
	return entries, true
}

// cut returns as many bytes of data as a length field says, if there are that many.
func cut(data, length []byte) (_ []byte, ok bool) {
	n := int64(binary.BigEndian.Uint32(length))
	return data[:min(n, int64(len(data)))], n <= int64(len(data))
}
