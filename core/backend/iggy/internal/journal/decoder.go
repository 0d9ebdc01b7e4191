package journal

import (
	"encoding/binary"
	"math"
	"time"
)

// decoder parses a record body. After the first error it returns zero values.
type decoder struct {
	left    []byte
	failed  bool
	version byte // of the record
}

func (d *decoder) bytes(n uint64) []byte {
	if d.failed || n > uint64(len(d.left)) {
		d.failed = true
		return nil
	}
	b := d.left[:n:n]
	d.left = d.left[n:]
	return b
}

func (d *decoder) uvarint() uint64 {
	if d.failed {
		return 0
	}
	v, n := binary.Uvarint(d.left)
	if n <= 0 {
		d.failed = true
		return 0
	}
	d.left = d.left[n:]
	return v
}

func (d *decoder) uint32() uint32 {
	if b := d.bytes(4); b != nil {
		return binary.LittleEndian.Uint32(b)
	}
	return 0
}

func (d *decoder) uint64() uint64 {
	if b := d.bytes(8); b != nil {
		return binary.LittleEndian.Uint64(b)
	}
	return 0
}

func (d *decoder) string() string { return string(d.bytes(d.uvarint())) }

// count reads the length of a list whose entries take at least size bytes each. It fails if the rest of
// the input is too short for that many.
func (d *decoder) count(size uint64) uint64 {
	n := d.uvarint()
	if n > uint64(len(d.left))/size {
		d.failed = true
		return 0
	}
	return n
}

// minChangeSize is the size of the shortest encoded change: one byte for each of its two lengths.
const minChangeSize = 2

// change reads one change. The result aliases the input.
func (d *decoder) change() (key, value []byte) {
	key = d.bytes(d.uvarint())
	if size := d.uvarint(); size > 0 {
		value = d.bytes(size - 1)
	}
	return key, value
}

// changes validates a list of changes and returns it still encoded, so that it
// needs no memory until it is applied.
func (d *decoder) changes() []byte {
	list := d.left
	for range d.count(minChangeSize) {
		d.change()
		if d.failed {
			return nil
		}
	}
	return list[:len(list)-len(d.left)]
}

func (l Lease) append(b []byte) []byte {
	b = appendString(b, l.Host)
	b = binary.AppendUvarint(b, uint64(l.PID))
	b = binary.AppendVarint(b, l.Since.UnixMilli())
	b = binary.AppendUvarint(b, uint64(len(l.addresses)))
	for _, a := range l.addresses {
		b = appendString(b, a)
	}
	if l.version >= extendedVersion {
		// Rounded up, so that nobody waits less than the owner assumes.
		b = binary.AppendUvarint(b, uint64((l.duration+time.Millisecond-1)/time.Millisecond))
	}
	if l.version >= peerVersion {
		b = appendString(b, l.PeerAddress)
	}
	return b
}

func (d *decoder) lease() Lease {
	l := Lease{Host: d.string(), PID: int(d.uvarint())}
	since, n := binary.Varint(d.left)
	if d.failed || n <= 0 {
		d.failed = true
		return Lease{}
	}
	d.left = d.left[n:]
	l.Since = time.UnixMilli(since).UTC()
	for range min(d.count(1), maxAddresses) {
		l.addresses = append(l.addresses, d.string())
	}
	if d.version >= extendedVersion {
		l.version = d.version
		l.duration = time.Duration(min(d.uvarint(), math.MaxInt32)) * time.Millisecond
	}
	if d.version >= peerVersion {
		l.PeerAddress = d.string()
	}
	return l
}
