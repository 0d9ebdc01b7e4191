package record

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// The fixed memory of the decoders, in bytes. The window or the blocks that the data needs come on top.
const (
	readBuffer = 32 << 10
	// gzipMemory: window, Huffman tables and input buffer.
	gzipMemory = 64 << 10
	// zstdMemory: block buffers of twice 128 KiB around the window, and
	// literals, sequences and tables.
	zstdMemory = 768 << 10
	// The zstd window sizes below are exponents: 17 means 2^17 bytes. largestWindow, 128 MiB, is the limit of the
	// Java client's decoder.
	smallestWindow = 17
	largestWindow  = 27
	// pooledWindow is the largest window whose decoder is kept for reuse; only producers with zstd level 20 or higher
	// need a larger one.
	pooledWindow = 23
)

// DecoderMemory returns the memory in bytes that the decompressor needs for this batch, so that a caller can
// reserve it before reading the records. It is computed from the headers of the compressed data, and data that
// would need more is refused. The result is 0 if the batch is uncompressed, or if those headers are invalid.
func (b Batch) DecoderMemory() int64 {
	plan, err := b.plan()
	if err != nil {
		return 0
	}
	return plan.memory
}

// plan is what the headers of compressed data say about decompressing it. It is known before a decoder exists, so
// that the decoder's memory can be reserved first.
type plan struct {
	codec  Codec
	data   []byte
	memory int64
	window int // zstd only: the window has at most 2^window bytes
	// narrowed is set if the zstd frame declares a larger window than it can use.
	narrowed bool
}

func (b Batch) plan() (plan, error) { return planOf(b.Codec(), b.Bytes[HeaderSize:]) }

func planOf(codec Codec, data []byte) (plan, error) {
	p := plan{codec: codec, data: data}
	var err error
	switch p.codec {
	case None:
	case Gzip:
		p.memory = gzipMemory + readBuffer
	case Snappy:
		p.memory, err = snappyMemory(p.data)
		p.memory += readBuffer
	case LZ4:
		p.data, p.memory, err = lz4Frame(p.data)
		p.memory += readBuffer
	case Zstd:
		p.window, p.narrowed, err = zstdWindow(p.data)
		p.memory = 1<<p.window + zstdMemory + readBuffer
	default:
		err = fmt.Errorf("unknown compression type %d", p.codec)
	}
	if err != nil {
		return plan{}, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	return p, nil
}

// decoder decompresses the records of one batch at a time.
type decoder struct {
	source
	data bytes.Reader
	pool *sync.Pool // nil: not to be kept

	gzip   gzip.Reader
	snappy snappyReader
	lz4    *lz4.Reader
	zstd   *zstd.Decoder
}

// These pools hold idle decoders. zstd has one for each window size, because a decoder's limit is fixed
// when it is created.
var (
	gzipPool, snappyPool, lz4Pool sync.Pool
	zstdPools                     [pooledWindow + 1]sync.Pool
)

// open returns a decoder for compressed records; the caller closes it.
func (p plan) open(ctx context.Context) (*decoder, error) {
	d, err := p.decoder()
	if err != nil {
		return nil, err
	}
	d.data.Reset(p.data)
	d.source = source{ctx: ctx, mem: d.mem}
	switch p.codec {
	case Gzip:
		err, d.in = d.gzip.Reset(&d.data), &d.gzip
	case Snappy:
		d.snappy.reset(p.data)
		d.in = &d.snappy
	case LZ4:
		d.lz4.Reset(&d.data)
		d.in = d.lz4
	case Zstd:
		var frames io.Reader = &d.data
		if p.narrowed {
			frames = withZstdWindow(p.data, p.window)
		}
		err, d.in = d.zstd.Reset(frames), d.zstd
	}
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		d.close()
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	return d, nil
}

// decoder takes a decoder from its pool, or makes one.
func (p plan) decoder() (*decoder, error) {
	var pool *sync.Pool
	switch {
	case p.codec == Gzip:
		pool = &gzipPool
	case p.codec == Snappy:
		pool = &snappyPool
	case p.codec == LZ4:
		pool = &lz4Pool
	case p.window <= pooledWindow:
		pool = &zstdPools[p.window]
	}
	if pool != nil {
		if d, ok := pool.Get().(*decoder); ok {
			return d, nil
		}
	}
	d := &decoder{pool: pool, source: source{mem: make([]byte, readBuffer)}}
	switch p.codec {
	case LZ4:
		d.lz4 = lz4.NewReader(nil)
	case Zstd:
		var err error
		// Concurrency 1 starts no goroutines. Without WithDecodeBuffersBelow(0), a small input would be decoded in
		// one piece, however large its output is.
		d.zstd, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
			zstd.WithDecoderMaxWindow(1<<p.window), zstd.WithDecodeBuffersBelow(0))
		if err != nil {
			return nil, fmt.Errorf("zstd: %w", err)
		}
	}
	return d, nil
}

// close drops the references to the data, and returns the decoder to its pool.
func (d *decoder) close() {
	d.data.Reset(nil)
	d.source = source{mem: d.mem}
	d.snappy.reset(nil)
	if d.lz4 != nil {
		d.lz4.Reset(nil)
	}
	if d.zstd != nil && (d.zstd.Reset(nil) != nil || d.pool == nil) {
		d.zstd.Close()
		return
	}
	if d.pool != nil {
		d.pool.Put(d)
	}
}
