package record

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"sync"

	"github.com/golang/snappy"
)

// Recompress returns a new batch with b's records in another codec, as a broker
// stores it for a topic's compression.type. Only the length, the codec and the CRC
// of the header change.
//
// The records are streamed, so memory is bounded by limit and b.DecoderMemory.
// It returns ErrTooLong if the new batch exceeds limit bytes, ErrInvalid for an
// unknown codec or undecodable records, or the error of ctx.
func Recompress(ctx context.Context, b Batch, codec Codec, limit int) (Batch, error) {
	out := &limitedBuffer{limit: limit, bytes: make([]byte, 0, len(b.Bytes))}
	if _, err := out.Write(b.Bytes[:HeaderSize]); err != nil {
		return Batch{}, err
	}
	err := codec.encode(out, func(w io.Writer) error { return b.writeRecords(ctx, w) })
	if out.exceeded {
		return Batch{}, ErrTooLong // the encoder may have wrapped or replaced that error
	}
	if err != nil {
		return Batch{}, err
	}
	binary.BigEndian.PutUint32(out.bytes[atLength:], uint32(len(out.bytes)-lengthOverhead))
	seal(out.bytes, b, b.Attributes&^codecMask|int16(codec))
	b, _, err = Parse(out.bytes)
	return b, err
}

// writeRecords writes the batch's records to w, decompressed.
func (b Batch) writeRecords(ctx context.Context, w io.Writer) error {
	plan, err := b.plan()
	if err != nil {
		return err
	}
	return plan.writeTo(ctx, w)
}

// encode compresses what write produces into out.
func (c Codec) encode(out io.Writer, write func(io.Writer) error) error {
	switch c {
	case None:
		return write(out)
	case Gzip:
		return encodeWith(&gzipWriters, newGzip, out, write)
	case Snappy:
		return encodeWith(&xerialWriters, newXerial, out, write)
	case LZ4:
		return encodeWith(&lz4Writers, newLZ4, out, write)
	case Zstd:
		e, err := zstdEncoder()
		if err != nil {
			return err
		}
		defer zstdEncoders.Put(e)
		return encodeTo(out, e, write)
	}
	return fmt.Errorf("%w: unknown compression %d", ErrInvalid, c)
}

// limitedBuffer collects up to limit bytes.
type limitedBuffer struct {
	bytes    []byte
	limit    int
	exceeded bool
}

func (l *limitedBuffer) Write(p []byte) (int, error) {
	if len(p) > l.limit-len(l.bytes) {
		l.exceeded = true
		return 0, ErrTooLong
	}
	l.bytes = append(l.bytes, p...)
	return len(p), nil
}

// xerialStart begins the framing of snappy-java: its magic and two versions.
const xerialStart = xerialMagic + "\x00\x00\x00\x01\x00\x00\x00\x01"

// xerialBlock is the block size of snappy-java, in bytes before compression.
const xerialBlock = 32 << 10

var xerialWriters sync.Pool

// xerialWriter writes snappy in the framing of snappy-java. Unlike a single
// block, that needs no copy of the whole input.
type xerialWriter struct {
	out     io.Writer
	started bool
	plain   []byte // the input of the next block
	block   []byte // a length of four bytes, then one compressed block
}

func newXerial() resetter {
	return &xerialWriter{plain: make([]byte, 0, xerialBlock), block: make([]byte, 4+snappy.MaxEncodedLen(xerialBlock))}
}

func (x *xerialWriter) Reset(out io.Writer) { x.out, x.started, x.plain = out, false, x.plain[:0] }

// Write fills whole blocks, so that the result does not depend on how the input is split.
func (x *xerialWriter) Write(p []byte) (n int, err error) {
	if !x.started {
		x.started = true
		_, err = io.WriteString(x.out, xerialStart)
	}
	for err == nil && n < len(p) {
		size := min(xerialBlock-len(x.plain), len(p)-n)
		x.plain = append(x.plain, p[n:n+size]...)
		n += size
		if len(x.plain) == xerialBlock {
			err = x.flush()
		}
	}
	return n, err
}

func (x *xerialWriter) Close() error { return x.flush() }

func (x *xerialWriter) flush() error {
	if len(x.plain) == 0 {
		return nil
	}
	size := len(snappy.Encode(x.block[4:], x.plain))
	x.plain = x.plain[:0]
	binary.BigEndian.PutUint32(x.block, uint32(size))
	_, err := x.out.Write(x.block[:4+size])
	return err
}
