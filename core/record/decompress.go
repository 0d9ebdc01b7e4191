package record

import (
	"context"
	"errors"
	"io"
)

// ErrTooLong: data decompress to more than the caller takes.
var ErrTooLong = errors.New("decompressed size exceeds the limit")

// Compressed is data under one of the codecs that are not a batch's records:
// what a client pushes.
type Compressed struct{ plan plan }

// NewCompressed looks at the beginning of compressed data. ErrInvalid for a codec
// without a meaning, and for data so broken that no decoder will start.
func NewCompressed(codec Codec, data []byte) (Compressed, error) {
	plan, err := planOf(codec, data)
	return Compressed{plan}, err
}

// Memory returns the memory in bytes that decompressing takes beside the result:
// 0 for None. The decoders hold to it.
func (c Compressed) Memory() int64 { return c.plan.memory }

// Bytes returns the data decompressed; for None they are the very bytes that
// were given. ErrTooLong above limit bytes, ErrInvalid for broken data, the error
// of ctx when it ends first.
func (c Compressed) Bytes(ctx context.Context, limit int) ([]byte, error) {
	if c.plan.codec == None {
		if len(c.plan.data) > limit {
			return nil, ErrTooLong
		}
		return c.plan.data, nil
	}
	out := &limitedBuffer{limit: limit}
	if err := c.plan.writeTo(ctx, out); err != nil {
		return nil, err
	}
	return out.bytes, nil
}

// writeTo writes the data to w, decompressed.
func (p plan) writeTo(ctx context.Context, w io.Writer) error {
	if p.codec == None {
		_, err := w.Write(p.data)
		return err
	}
	d, err := p.open(ctx)
	if err != nil {
		return err
	}
	defer d.close()
	for d.fill() {
		if _, err := w.Write(d.buf); err != nil {
			return err
		}
		d.buf = nil
	}
	return d.done()
}
