package plugin

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"runtime"
	"time"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/storage/gapmarker"
)

const (
	// maxBatchBytes bounds the decompressed records of a filtered batch, and how much a
	// filter may enlarge it. Clients send at most 1 MiB by default.
	maxBatchBytes = 32 << 20
	// headerCost is the memory of one Header in a slice that grows by doubling.
	headerCost = 80
	// noTimestamp is the timestamp of a record that has none.
	noTimestamp = -1
	// One rejected record fails a whole produced batch. Filtering then continues for at most listingTime, so that the
	// response can list the batch's other rejected records too.
	listingTime = 3 * time.Second
	// timeSlice is how long a request filters before it lets other goroutines run.
	timeSlice = 3 * time.Millisecond
)

// errListedEnough ends the filtering of a produced batch when listingTime is over. Without that limit, a filter that
// rejects slowly could make the request time out, and the producer would retry the batch forever.
var errListedEnough = errors.New("the batch has been rejected")

// editor calls a filter function for the records of one request, and rewrites their batches.
type editor struct {
	workspace
	fn func(context.Context, handler.Call, *Record) error
	// produced is set if the batches come from a producer, not from the store.
	produced bool
	// responseBytes is about the size of the response that the batches belong to, before filtering. It selects the
	// queue for memory (queueOf), and is unused if produced is set.
	responseBytes int
	// marksGaps makes edit append a gap marker to a batch whose last record is rejected. That is a synthetic
	// transaction marker, which takes a consumer past offsets without records; see package gapmarker.
	marksGaps bool

	// record is what fn sees. It is a copy of the batch's record, so that comparing the two afterwards also finds the
	// changes that fn has made in place.
	record Record
	offset int64 // of record

	sliceBegan time.Time // when the current timeSlice began
}

// newEditor returns an editor that the caller closes.
func newEditor(call handler.Call, fn func(context.Context, handler.Call, *Record) error) *editor {
	return &editor{workspace: workspace{call: call}, fn: fn, sliceBegan: time.Now()}
}

// badBatch is an error in a batch itself. It fails one partition, whereas the editor's
// other errors close the connection.
type badBatch struct{ error }

// filterError marks an error of the filter function. It is never taken for a badBatch, even if it wraps an error such
// as record.ErrInvalid.
type filterError struct{ error }

func (e filterError) Unwrap() error { return e.error }

// edit filters a batch. It returns the new batch, which is valid until the next call, or nil
// if nothing changed. Rejected records are left out and reported to rejected.
func (e *editor) edit(
	ctx context.Context, topic string, partition int32, b record.Batch, rejected func(index int32, reason error),
) ([]byte, error) {
	if err := e.begin(ctx, e.queueOf(topic, b), b); err != nil {
		return nil, err
	}
	e.rewriter.Limit, e.rewriter.Shorten = maxBatchBytes, e.marksGaps
	index, firstRejection := int32(-1), time.Time{}
	out, err := e.rewriter.Rewrite(ctx, b, func(r *record.Record) (record.Edit, error) {
		index++
		if !firstRejection.IsZero() && time.Since(firstRejection) > listingTime {
			return 0, errListedEnough
		}
		e.shareCPU()
		if err := e.load(ctx, b, r); err != nil {
			return 0, err
		}
		e.record.Topic, e.record.Partition, e.offset = topic, partition, b.BaseOffset+int64(r.OffsetDelta)
		err := e.fn(ctx, e.call, &e.record)
		if err == nil {
			return e.store(b, r), nil
		}
		if _, ok := errors.AsType[*rejection](err); ok {
			rejected(index, err)
			if e.produced && firstRejection.IsZero() {
				firstRejection = time.Now()
			}
			return record.Removed, nil
		}
		return 0, filterError{fmt.Errorf("filter topic %q, partition %d: %w", topic, partition, err)}
	})
	_, fromFilter := errors.AsType[filterError](err)
	isBatchError := errors.Is(err, record.ErrInvalid) || errors.Is(err, record.ErrCorrupt) || errors.Is(err, record.ErrTooLong)
	if isBatchError && !fromFilter {
		return nil, badBatch{err}
	}
	if e.marksGaps && out != nil {
		out = markGap(out, b)
	}
	return out, err
}

// shareCPU yields once the time slice is over. Go would preempt each filtering request only after 10 ms, so with a
// hundred of them on two cores, every other request would wait half a second for its turn.
func (e *editor) shareCPU() {
	if time.Since(e.sliceBegan) > timeSlice {
		runtime.Gosched()
		e.sliceBegan = time.Now()
	}
}

// markGap takes a batch from which a filter has removed records. If that batch now ends before the original does,
// markGap appends a gap marker for the missing offsets. If it has no records left, the marker replaces it.
func markGap(shortened []byte, original record.Batch) []byte {
	switch b, _, _ := record.Parse(shortened); { // it was just built
	case b.Count == 0:
		return gapmarker.Append(shortened[:0], original)
	case b.LastOffset() < original.LastOffset():
		return gapmarker.Append(shortened, original)
	}
	return shortened
}

// load copies r into the record that the function sees.
func (e *editor) load(ctx context.Context, b record.Batch, r *record.Record) error {
	size := len(r.Key) + len(r.Value) + r.Headers.Bytes()
	if err := e.fitRecord(ctx, 2*int64(size)+headerCost*int64(r.Headers.Len())); err != nil {
		return err
	}
	if size >= cap(e.copied) { // also allocates for size 0, because a nil buffer would make empty fields null
		e.copied = make([]byte, 0, size+size/2+1)
	}
	e.copied, e.headers = e.copied[:0], e.headers[:0]
	for h := r.Headers; h.Next(); {
		e.headers = append(e.headers, Header{string(h.Name), e.copy(h.Value)})
	}
	e.record = Record{Key: e.copy(r.Key), Value: e.copy(r.Value), Headers: e.headers}
	if ms := e.timestampOf(b, r); ms != noTimestamp {
		e.record.Timestamp = time.UnixMilli(ms)
	}
	return nil
}

// copy returns a copy of field that an append cannot extend into the next field.
func (e *editor) copy(field []byte) []byte {
	if field == nil {
		return nil
	}
	start := len(e.copied)
	e.copied = append(e.copied, field...)
	return e.copied[start:len(e.copied):len(e.copied)]
}

// store applies the function's changes to r.
func (e *editor) store(b record.Batch, r *record.Record) record.Edit {
	edit := record.Unchanged
	if !same(e.record.Key, r.Key) || !same(e.record.Value, r.Value) {
		r.Key, r.Value, edit = e.record.Key, e.record.Value, record.Changed
	}
	if !sameHeaders(e.record.Headers, r.Headers) {
		e.encoded.Reset()
		for _, h := range e.record.Headers {
			e.encoded.Append([]byte(h.Key), h.Value)
		}
		r.Headers, edit = e.encoded, record.Changed
	}
	ms, old := e.record.Timestamp.UnixMilli(), e.timestampOf(b, r)
	if ms != old && e.record.Timestamp.IsZero() {
		ms = noTimestamp
	}
	if ms != old && !e.hasAppendTime(b) {
		r.TimestampDelta, edit = ms-b.BaseTimestamp, record.Changed
	}
	return edit
}

// hasAppendTime reports whether the batch's timestamp replaces those of its records (LogAppendTime). That flag is
// ignored in a produced batch, because the Produce handler will clear it or refuse the batch.
func (e *editor) hasAppendTime(b record.Batch) bool { return !e.produced && b.LogAppendTime() }

func (e *editor) timestampOf(b record.Batch, r *record.Record) int64 {
	if e.hasAppendTime(b) {
		return b.MaxTimestamp
	}
	return b.BaseTimestamp + r.TimestampDelta
}

// same is bytes.Equal, but null differs from empty.
func same(a, b []byte) bool { return (a == nil) == (b == nil) && bytes.Equal(a, b) }

func sameHeaders(headers []Header, original record.Headers) bool {
	for _, h := range headers {
		if !original.Next() || h.Key != string(original.Name) || !same(h.Value, original.Value) {
			return false
		}
	}
	return original.Len() == 0
}
