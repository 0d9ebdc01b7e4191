package wal

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
)

// Flaw is what can be wrong with the end of a file.
type Flaw int

// The flaws. Only the first is normal after a crash.
const (
	Interrupted Flaw = iota + 1 // the last group was not written whole
	Garbled                     // the last group has all its bytes, but wrong ones
	Shortened                   // a part that was synced is gone
	Missing                     // the whole file is gone
)

// sectorSize is the smallest unit in which a disk loses writes.
const sectorSize = 512

// judgeTail decides what has happened to the invalid bytes from an offset to the file's end. Zeros alone
// are no flaw, because files are prepared with them. A crash cuts a group short, or leaves zeros in place
// of some of its sectors.
//
// So the last group is Interrupted if it extends beyond the file, or has a sector of zeros. It is Garbled if all its
// sectors have data, or if its CRC matches and only its length is wrong.
func (p *parser) judgeTail(offset int64) (Flaw, error) {
	end, err := p.endOfData(offset)
	if err != nil || end == offset {
		return 0, err
	}
	body := offset + groupHeaderSize
	if body > p.length {
		return Interrupted, nil
	}
	end = max(end, body)
	header, err := p.read(offset, groupHeaderSize)
	if err != nil {
		return 0, err
	}
	claimed := end // where the group ends according to its header, if that is later than its data
	if bytes.HasPrefix(header, p.mark) {
		claimed = max(end, body+int64(binary.BigEndian.Uint32(header[8:])))
	}
	if claimed > end && end > body {
		whole, err := p.hasCRC(body, end, binary.BigEndian.Uint32(header[12:]))
		if whole || err != nil { // only the length is wrong
			return Garbled, err
		}
	}
	if claimed > p.length {
		return Interrupted, nil
	}
	for at := offset; at < claimed; at += sectorSize - at%sectorSize {
		sector, err := p.read(at, min(sectorSize-at%sectorSize, p.length-at))
		if err != nil || len(trimZeros(sector)) == 0 {
			return Interrupted, err
		}
	}
	return Garbled, nil
}

func trimZeros(data []byte) []byte { return bytes.TrimRight(data, "\x00") }

// endOfData returns where the file's trailing zeros begin, but at least offset.
func (p *parser) endOfData(offset int64) (int64, error) {
	for end := p.length; end > offset; end -= searchSize {
		from := max(offset, end-searchSize)
		data, err := p.read(from, end-from)
		if n := len(trimZeros(data)); n > 0 || err != nil {
			return from + int64(n), err
		}
	}
	return offset, nil
}

// hasCRC reports whether the bytes between two offsets have the CRC want. A group can end in zeros of its own, so it
// also tries with up to a sector of those that follow.
func (p *parser) hasCRC(from, end int64, want uint32) (bool, error) {
	var crc uint32
	for ; from < end; from += searchSize {
		data, err := p.read(from, min(searchSize, end-from))
		if err != nil {
			return false, err
		}
		crc = crc32.Update(crc, castagnoli, data)
	}
	for left := min(sectorSize, p.length-end); left > 0 && crc != want; left-- {
		crc = crc32.Update(crc, castagnoli, zeros[:1])
	}
	return crc == want, nil
}
