package record

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/iggykafka/gateway/internal/storage/batchformat"
)

// Edit is the result of the callback of [Rewriter.Rewrite]: it says whether a record is unchanged, was
// changed, or is to be removed.
type Edit int

// The results of a [Rewriter]'s edit function.
const (
	Unchanged Edit = iota
	Changed
	Removed
)

// Rewriter changes or removes records in a batch, as a record filter does. Set Limit and Reserve before the
// first call of [Rewriter.Rewrite]. A Rewriter reuses its buffers, and is not safe for concurrent use.
type Rewriter struct {
	// Limit is the maximum size in bytes of a compressed batch's records after decompression. It is also the
	// maximum number of bytes by which the edits may enlarge any batch.
	Limit int
	// Reserve is called before memory is allocated, with the total number of bytes that the current batch then
	// needs. If it returns an error, Rewrite returns that. It must not be nil. Without SharedBudget, the total
	// only grows during a batch.
	Reserve func(total int64) error
	// SharedBudget adapts those totals to a memory budget that many Rewriters wait for. A total then includes
	// the buffers that are kept from earlier batches, and covers the expected size of the new batch in one
	// step. It falls again when decompression or compression has ended.
	SharedBudget bool
	// Shorten makes a new batch end with its last record, instead of spanning the old offsets. A
	// batch without records still spans them.
	Shorten bool

	plain []byte // a header and the decompressed records
	out   []byte
	build Builder

	// These fields account for memory. The total that Reserve gets is bufferCost, plus the memory of a decoder or
	// an encoder while one is in use. There are two modes:
	//
	//   - Without SharedBudget, each batch starts from 0, and Reserve is called only for a total above reported.
	//   - With SharedBudget, bufferCost lasts until Trim frees the buffers, and Reserve also gets a lower total.
	bufferCost   int64 // what is reserved for plain, out and build
	reported     int64 // the latest total for the current batch
	readCost     int64 // what the current batch needs for plain
	reservedSize int   // the size that the new batch may reach without more memory
}

// Rewrite calls edit for each record of b. If edit changes or removes any, Rewrite
// returns a new batch, which is valid until the next call. Otherwise it returns nil.
//
// Unless Shorten is set, the new batch spans the same offsets. It has the same producer, sequence, leader
// epoch and attributes, but is left uncompressed if that makes it smaller. Without records it is
// [AppendEmpty]. edit may replace the record's fields, but must not write to their bytes.
//
// The errors are ErrCorrupt for a wrong CRC, ErrInvalid for undecodable records,
// ErrTooLong above Limit, and those of edit, Reserve and ctx.
func (w *Rewriter) Rewrite(ctx context.Context, b Batch, edit func(*Record) (Edit, error)) ([]byte, error) {
	if !b.ValidCRC() {
		return nil, fmt.Errorf("%w: CRC %08x in the header, %08x of the bytes", ErrCorrupt, b.CRC, checksum(b.Bytes))
	}
	w.reported = 0
	if !w.SharedBudget {
		w.bufferCost = 0
	}
	plain, err := w.decompress(ctx, b)
	if err != nil {
		return nil, err
	}
	unchanged, building := 0, false
	err = plain.Read(ctx, math.MaxInt32, func(r *Record) error {
		result, err := edit(r)
		switch {
		case err != nil:
			return err
		case !building && result == Unchanged:
			unchanged++
			return nil
		case !building:
			building = true
			if err := w.begin(ctx, b, plain, unchanged); err != nil {
				return err
			}
		}
		if result == Removed {
			return nil
		}
		return w.add(b, r)
	})
	if err != nil || !building {
		return nil, err
	}
	if b.Codec() != None && w.build.Count() > 0 {
		if err := w.reserve(0, batchformat.EncoderBytes); err != nil {
			return nil, err
		}
	}
	w.out = w.finish(b)
	if err := w.releaseCodec(); err != nil {
		return nil, err
	}
	return w.out, nil
}

// reserve passes the current memory need to Reserve: the buffers, plus codec bytes for a decoder or an encoder. The
// buffers never shrink, so the larger of buffers and the earlier value applies.
func (w *Rewriter) reserve(buffers, codec int64) error {
	buffers = max(buffers, w.bufferCost)
	if total := buffers + codec; total > w.reported || w.SharedBudget {
		if err := w.Reserve(total); err != nil {
			return err
		}
		w.reported = total
	}
	w.bufferCost = buffers
	return nil
}

// releaseCodec reports that only the buffers are still in use. Without SharedBudget it does nothing, because a
// total never falls there.
func (w *Rewriter) releaseCodec() error { return w.reserve(0, 0) }

// Trim frees the Rewriter's buffers if one of them has grown beyond 4 MiB. Call it before keeping an idle
// Rewriter.
func (w *Rewriter) Trim() {
	if max(cap(w.plain), cap(w.out), cap(w.build.out), cap(w.build.plain)) > keptPlain {
		w.plain, w.out, w.build = nil, nil, Builder{}
		w.bufferCost = 0
	}
}

// decompress returns b with its records uncompressed, so that they can be read twice without a decoder. If b is
// compressed, only the result's Bytes and Count are set.
func (w *Rewriter) decompress(ctx context.Context, b Batch) (Batch, error) {
	w.readCost = 0
	if b.Codec() == None {
		return b, nil
	}
	decoder, err := b.plan()
	if err != nil {
		return b, err
	}
	if err := w.reserve(0, decoder.memory); err != nil {
		return b, err
	}
	w.plain = append(w.plain[:0], b.Bytes[:HeaderSize]...)
	err = decoder.writeTo(ctx, writerFunc(func(p []byte) (int, error) {
		size := len(w.plain) + len(p)
		if size-HeaderSize > w.Limit {
			return 0, ErrTooLong
		}
		w.readCost = 2 * int64(size) // append may double the capacity
		if err := w.reserve(w.readCost, decoder.memory); err != nil {
			return 0, err
		}
		w.plain = append(w.plain, p...)
		return len(p), nil
	}))
	if err != nil {
		return b, err
	}
	return Batch{Bytes: w.plain, Count: b.Count}, w.releaseCodec()
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

var errCopied = errors.New("the leading records are copied")

// begin starts the new batch with the first n records of the old one.
func (w *Rewriter) begin(ctx context.Context, b, plain Batch, n int) error {
	w.reservedSize = 0
	w.build.Begin(w.out[:0], Start{BaseOffset: b.BaseOffset, BaseTimestamp: b.BaseTimestamp, Codec: b.Codec()})
	err := plain.Read(ctx, math.MaxInt32, func(r *Record) error {
		if w.build.Count() == n {
			return errCopied
		}
		return w.add(b, r)
	})
	if errors.Is(err, errCopied) {
		return nil
	}
	return err
}

// add adds r to the new batch, after it has checked Limit and reserved the memory. b is the old batch.
func (w *Rewriter) add(b Batch, r *Record) error {
	size := w.build.Size() + RecordSize(r)
	original, copies := len(b.Bytes), int64(1)
	if b.Codec() != None {
		// The records exist twice: before and after compression.
		original, copies = len(w.plain), 2
	}
	if size-original > w.Limit {
		return ErrTooLong
	}
	if size > w.reservedSize {
		w.reservedSize = size
		if w.SharedBudget {
			w.reservedSize += w.expectedRest(b, size, original)
		}
		// Reserve for the decompressed old batch, and for each copy of the new one. A copy counts twice, because append
		// may double its capacity.
		if err := w.reserve(w.readCost+2*copies*int64(w.reservedSize), 0); err != nil {
			return err
		}
	}
	w.build.Add(r)
	return nil
}

// expectedRest estimates how many more bytes the new batch will get. size is its size including the current record,
// and original the uncompressed size of the old batch.
//
// The caller reserves those bytes in one step. If concurrent rewrites grew record by record, they would all run out
// of memory halfway, and then have to finish one at a time.
func (w *Rewriter) expectedRest(b Batch, size, original int) int {
	const most = 2 << 20 // so that a huge batch is not refused for records that may yet be removed
	if size <= original {
		return min(original-size, most)
	}
	added := int64(w.build.Count() + 1)
	left := max(int64(b.Count)-added, 0)
	return int(min(left*int64(size)/added, most))
}

func (w *Rewriter) finish(b Batch) []byte {
	if w.build.Count() == 0 {
		return AppendEmpty(w.out[:0], b)
	}
	h := w.build.Finish(-1)
	if !w.Shorten {
		// Copy the old last offset delta, and do not compute it. If it contradicted the records, it stays wrong, so
		// that Check still refuses the batch.
		binary.BigEndian.PutUint32(h[atLastDelta:], uint32(b.LastOffsetDelta))
	}
	sealRebuilt(h, b, b.Attributes)
	return h
}
