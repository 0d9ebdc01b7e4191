package record

import (
	"context"
	"errors"
	"io"
)

// ErrTooLong means that decompressed, recompressed or rewritten data exceeds the caller's size limit.
var ErrTooLong = errors.New("decompressed size exceeds the limit")

// Compressed is arbitrary data that is compressed with one of Kafka's codecs, such as the metrics in a
// PushTelemetry request. For the records of a batch, use [Batch.Read] instead.
type Compressed struct{ plan plan }

// NewCompressed checks the headers of compressed data, without decompressing or copying it. It returns
// [ErrInvalid] if the codec is unknown or those headers are invalid.
func NewCompressed(codec Codec, data []byte) (Compressed, error) {
	plan, err := planOf(codec, data)
	return Compressed{plan}, err
}

// Memory returns the memory in bytes that [Compressed.Bytes] needs for its decompressor, in addition to the
// result. It is 0 for the codec None.
func (c Compressed) Memory() int64 { return c.plan.memory }

// Bytes decompresses the data. For the codec None, it returns the original slice. It returns [ErrTooLong] if
// the result would exceed limit bytes, [ErrInvalid] if the data is corrupt, or the error of ctx.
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
