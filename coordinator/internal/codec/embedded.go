package codec

import "encoding/binary"

// Embedded decodes Kafka's ConsumerProtocol formats, which classic consumers embed in the opaque
// metadata of JoinGroup and the assignment of SyncGroup. Their numbers are big-endian and of fixed
// width. After the first error, every method returns a zero value.
type Embedded struct {
	Rest   []byte // the bytes that have not been read yet
	Failed bool   // a read went past the end
}

// Take returns the next n bytes. It returns nil if n is negative, which means null, or if fewer than
// n bytes remain, which also sets Failed.
func (r *Embedded) Take(n int) []byte {
	if n > len(r.Rest) {
		r.Rest, r.Failed = nil, true
	}
	if n < 0 || r.Failed {
		return nil
	}
	b := r.Rest[:n]
	r.Rest = r.Rest[n:]
	return b
}

func (r *Embedded) Int16() int16 {
	if b := r.Take(2); b != nil {
		return int16(binary.BigEndian.Uint16(b))
	}
	return 0
}

func (r *Embedded) Int32() int32 {
	if b := r.Take(4); b != nil {
		return int32(binary.BigEndian.Uint32(b))
	}
	return 0
}

// Count reads the length of a list. Every element takes at least two bytes, so Count fails if the
// remaining bytes cannot hold that many elements.
func (r *Embedded) Count() int {
	n := int(r.Int32())
	if n > len(r.Rest)/2 {
		r.Rest, r.Failed = nil, true
		return 0
	}
	return n
}

// Text reads a string with a 16-bit length, and Bytes reads bytes with a 32-bit length.
func (r *Embedded) Text() string  { return string(r.Take(int(r.Int16()))) }
func (r *Embedded) Bytes() []byte { return r.Take(int(r.Int32())) }
