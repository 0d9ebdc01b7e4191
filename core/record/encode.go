package record

import (
	"bytes"
	"io"
	"sync"

	"github.com/golang/snappy"
	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// zstdEncodeWindow is the window size for compressing with zstd. A consumer needs that much memory to
// decompress, and few batches are large enough to gain from more.
const zstdEncodeWindow = 1 << 20

// These pools hold idle encoders and their buffers.
var gzipWriters, lz4Writers, zstdEncoders, snappyBuffers sync.Pool

// outputs holds empty *bytes.Buffer values, so that a batch needs no allocation for its writer.
var outputs sync.Pool

// appendCompressed compresses plain and appends it to out. If that would not make it shorter, it appends plain
// itself and returns false.
func (c Codec) appendCompressed(out, plain []byte) (_ []byte, ok bool) {
	at := len(out)
	// Compress directly into out, which saves a copy if compression pays off.
	compressed, ok := c.compress(out, plain)
	if ok && len(compressed)-at < len(plain) {
		return compressed, true
	}
	return append(out[:at], plain...), false
}

// compress compresses plain and appends it to out. It returns false if the codec is unknown or fails.
func (c Codec) compress(out, plain []byte) (_ []byte, ok bool) {
	switch c {
	case Gzip:
		return stream(&gzipWriters, out, plain, newGzip)
	case LZ4:
		return stream(&lz4Writers, out, plain, newLZ4)
	case Snappy:
		return compressSnappy(out, plain), true
	case Zstd:
		return compressZstd(out, plain)
	}
	return out, false
}

// resetter is what the streaming encoders have in common.
type resetter interface {
	io.WriteCloser
	Reset(io.Writer)
}

// newGzip returns a writer at the fastest level, whose compression ratio is about a tenth worse.
func newGzip() resetter {
	w, err := gzip.NewWriterLevel(nil, gzip.BestSpeed)
	if err != nil {
		return gzip.NewWriter(nil)
	}
	return w
}

// newLZ4 returns a writer for frames like those of the Java client: with blocks of 64 KiB, and without checksums,
// because the batch has a CRC.
func newLZ4() resetter {
	w := lz4.NewWriter(nil)
	if w.Apply(lz4.BlockSizeOption(lz4.Block64Kb), lz4.ChecksumOption(false), lz4.ConcurrencyOption(1)) != nil {
		return lz4.NewWriter(nil)
	}
	return w
}

// stream compresses plain with a pooled streaming encoder, and appends the result to out.
func stream(pool *sync.Pool, out, plain []byte, make func() resetter) ([]byte, bool) {
	buffer, ok := outputs.Get().(*bytes.Buffer)
	if !ok {
		buffer = new(bytes.Buffer)
	}
	*buffer = *bytes.NewBuffer(out)
	err := encodeWith(pool, make, buffer, func(w io.Writer) error {
		_, err := w.Write(plain)
		return err
	})
	out, *buffer = buffer.Bytes(), bytes.Buffer{}
	outputs.Put(buffer)
	return out, err == nil
}

// encodeWith is encodeTo with an encoder from a pool.
func encodeWith(pool *sync.Pool, create func() resetter, out io.Writer, write func(io.Writer) error) error {
	w, ok := pool.Get().(resetter)
	if !ok {
		w = create()
	}
	defer pool.Put(w)
	return encodeTo(out, w, write)
}

// encodeTo calls write with the encoder w, which compresses into out.
func encodeTo(out io.Writer, w resetter, write func(io.Writer) error) error {
	w.Reset(out)
	defer w.Reset(io.Discard)
	if err := write(w); err != nil {
		return err
	}
	return w.Close()
}

// compressSnappy appends a single block without the framing of snappy-java. Every client can read that form.
func compressSnappy(out, plain []byte) []byte {
	mem, _ := snappyBuffers.Get().(*[]byte)
	if mem == nil {
		mem = new([]byte)
	}
	if n := snappy.MaxEncodedLen(len(plain)); cap(*mem) < n {
		*mem = make([]byte, n)
	}
	out = append(out, snappy.Encode((*mem)[:cap(*mem)], plain)...)
	if cap(*mem) <= keptPlain {
		snappyBuffers.Put(mem)
	}
	return out
}

func compressZstd(out, plain []byte) ([]byte, bool) {
	e, err := zstdEncoder()
	if err != nil {
		return out, false
	}
	out = e.EncodeAll(plain, out)
	zstdEncoders.Put(e)
	return out, true
}

// zstdEncoder returns an encoder that the caller puts back into zstdEncoders.
func zstdEncoder() (*zstd.Encoder, error) {
	if e, ok := zstdEncoders.Get().(*zstd.Encoder); ok {
		return e, nil
	}
	return zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(zstdEncodeWindow),
		zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderCRC(false), zstd.WithLowerEncoderMem(true))
}
