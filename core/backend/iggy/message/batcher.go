package message

import (
	"bytes"
	"fmt"
	"math"
	"slices"

	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/storage/gapmarker"
)

// DefaultBatchBytes is about the size of the batches that a Batcher makes.
const DefaultBatchBytes = 1 << 20

// Batcher makes whole record batches from polled messages, for consumers. The
// fields are set before the first use. One goroutine at a time may use it, again
// and again; it keeps a little memory between uses.
type Batcher struct {
	// BatchBytes is the size, before compression, at which a batch is ended; 0
	// means DefaultBatchBytes. A record above it has a batch of its own.
	BatchBytes int
	// Codec compresses the batches, each unless that makes it larger.
	Codec record.Codec
	// ProducerCodec compresses a record as its producer did, if its message names
	// a codec. Codec applies to the others. A batch ends where the codec changes.
	ProducerCodec bool
	// LogAppendTime gives records the time of their append: that of the
	// gateway's which wrote them, or the server's for messages of native clients.
	// A batch ends where it changes.
	LogAppendTime bool
	// Unreadable, when it is set, is told of each message that is left out
	// because it cannot be read; the error is an ErrUnreadable.
	Unreadable func(offset int64, err error)

	decoder decoder
	builder record.Builder
	marker  []byte // memory for a control batch
}

// Want is what a Batcher is asked for.
type Want struct {
	// From is the offset that is asked for: messages below it are passed over,
	// and the first batch begins with it, so that it covers a gap in front of the
	// first message.
	From int64
	// MaxBytes bounds what is appended; it is never exceeded, but for
	// AtLeastOne.
	MaxBytes int
	// AtLeastOne has the first record appended whatever its size (KIP-74), as the
	// only one of its batch when that is above MaxBytes.
	AtLeastOne bool
}

// Batched is what came of it.
type Batched struct {
	// Messages is how many were used up, from the first on, those that are left
	// out included.
	Messages int
	// Next is the offset behind the last message that was used up, and From when
	// none was.
	Next int64
	// Records and Bytes are what was appended.
	Records, Bytes int
}

// Append appends whole batches to dst that hold the messages' records, as many
// as fit, and returns it. The messages' offsets must ascend. Offsets without a
// readable message become gaps, which batches may have inside and at both ends,
// as after compaction. A transactional batch or a marker covers no gap, because
// its offsets decide which transaction it belongs to. Without any readable message
// there is no batch; see AppendGap.
func (b *Batcher) Append(dst []byte, messages []Message, w Want) ([]byte, Batched) {
	a := appending{Batcher: b, want: w, out: dst, start: len(dst), begin: w.From, done: Batched{Next: w.From}}
	if b.Codec == record.None && cap(dst)-len(dst) < w.MaxBytes {
		a.out = slices.Grow(dst, estimate(messages, w))
	}
	for a.done.Messages < len(messages) && a.message(&messages[a.done.Messages]) {
		a.done.Messages++
		if a.open && a.decoder.plain() {
			a.addSimilar(messages[a.done.Messages:])
		}
	}
	a.finish()
	b.decoder.forget()
	a.done.Bytes = len(a.out) - a.start
	return a.out, a.done
}

// appending is one Append at work.
type appending struct {
	*Batcher
	want  Want
	out   []byte // dst with the batches that are finished
	start int    // where they begin
	done  Batched
	begin int64 // the offset that the next batch covers first

	open        bool  // a batch is being built, behind out
	base        int64 // its base offset
	baseTime    int64
	last        int64 // the offset of its last record
	codec       record.Codec
	transaction transaction
}

// recordFrame is about what a record takes in a batch beside its fields.
const recordFrame = 16

// estimate returns about how long the batches will be, from above where the
// messages have no more headers than usual.
func estimate(messages []Message, w Want) int {
	n := record.HeaderSize
	for i := range messages {
		n += len(messages[i].Payload) + len(messages[i].UserHeaders) + recordFrame
		if n >= w.MaxBytes && (i > 0 || !w.AtLeastOne) {
			return max(w.MaxBytes, 0)
		}
	}
	return n
}

// message uses a message up; false says that there is no room for it.
func (a *appending) message(m *Message) bool {
	offset := int64(m.Header.Offset)
	if offset < a.done.Next {
		return true // below From
	}
	err := a.decoder.decode(m)
	if err == nil && Size(m) > largestBatch {
		err = fmt.Errorf("%w: %d bytes", ErrUnreadable, Size(m))
	}
	if err != nil {
		if a.Unreadable != nil {
			a.Unreadable(offset, err)
		}
		a.done.Next = offset + 1
		return true
	}
	timestamp := a.decoder.time(m, a.LogAppendTime)
	if a.decoder.transaction.isMarker() {
		if !a.addMarker(m, timestamp) {
			return false
		}
	} else if !a.add(m, timestamp) {
		return false
	}
	a.last = offset
	a.done.Records++
	a.done.Next = offset + 1
	return true
}

// add adds a record to the batch that is open, or to a new one.
func (a *appending) add(m *Message, timestamp int64) bool {
	offset, r, codec := int64(m.Header.Offset), &a.decoder.record, a.Codec
	if a.ProducerCodec && a.decoder.marks.codec != record.None {
		codec = a.decoder.marks.codec
	}
	if a.open {
		if codec == a.codec && a.continues(offset) && a.extend(r, offset, timestamp) {
			return true
		}
		a.finish()
	}
	t := a.decoder.transaction
	base := a.begin
	if offset-base > math.MaxInt32 || t.label != "" {
		base = offset
	}
	r.OffsetDelta, r.TimestampDelta = int32(offset-base), 0
	if need := record.HeaderSize + record.RecordSize(r); !a.needsOne() && (need > a.room() || a.crumbs(codec)) {
		return false
	}
	_, _, sequence, _, _ := ParseID(m.Header.Id)
	a.builder.Begin(a.out, record.Start{
		BaseOffset: base, BaseTimestamp: timestamp, Codec: codec, LogAppendTime: a.LogAppendTime,
		Transactional: t.label != "", ProducerID: t.producerID, ProducerEpoch: t.producerEpoch, BaseSequence: sequence,
	})
	a.builder.Add(r)
	a.open, a.base, a.baseTime, a.codec, a.transaction = true, base, timestamp, codec, t
	return true
}

// addSimilar adds to the open batch the leading messages that directly follow its last record
// and have the same user headers. They need no decoding, because only their values and times
// differ. Records without a key usually come in such runs.
func (a *appending) addSimilar(messages []Message) {
	d := &a.decoder
	if a.done.Next != a.last+1 {
		return // the decoder holds a message that was left out
	}
	n, offset := 0, a.done.Next
	for ; n < len(messages); n, offset = n+1, offset+1 {
		m := &messages[n]
		if int64(m.Header.Offset) != offset || !bytes.Equal(m.UserHeaders, d.block) {
			break
		}
		d.record.Value, d.timestamp = notNil(m.Payload), originTime(m)
		if !a.extend(&d.record, offset, d.time(m, a.LogAppendTime)) {
			break
		}
	}
	a.last, a.done.Next = offset-1, offset
	a.done.Messages += n
	a.done.Records += n
}

// needsOne reports whether the next record is appended whatever its size.
func (a *appending) needsOne() bool { return a.done.Records == 0 && a.want.AtLeastOne }

// extend adds a record to the batch that is open, when it belongs there and fits.
func (a *appending) extend(r *record.Record, offset, timestamp int64) bool {
	if offset-a.base > math.MaxInt32 || a.LogAppendTime && timestamp != a.baseTime {
		return false
	}
	r.OffsetDelta, r.TimestampDelta = int32(offset-a.base), timestamp-a.baseTime
	return a.builder.AddWithin(r, min(a.batchBytes(), a.room()))
}

// finish ends the batch that is open. Unless it is transactional, it covers what has
// been passed over behind its last record.
func (a *appending) finish() {
	if !a.open {
		return
	}
	a.begin = a.done.Next
	if a.transaction.label != "" {
		a.begin = a.last + 1
	}
	a.out, a.open = a.builder.Finish(int32(min(a.begin-1-a.base, math.MaxInt32))), false
}

// room returns how much may be appended to the batches that are finished.
func (a *appending) room() int { return a.want.MaxBytes - (len(a.out) - a.start) }

// crumbs reports whether compression has left so little room that another batch
// is not worth its making.
func (a *appending) crumbs(codec record.Codec) bool {
	return codec != record.None && a.done.Records > 0 && a.room() < min(a.batchBytes(), a.want.MaxBytes)/8
}

func (b *Batcher) batchBytes() int {
	if b.BatchBytes <= 0 {
		return DefaultBatchBytes
	}
	return min(b.BatchBytes, largestBatch)
}

// largestBatch, in bytes, is far above what a server stores in a message and below
// what the length of a batch can say.
const largestBatch = 1 << 30

// AppendGap appends batches that cover the offsets from first to last and have no record there,
// for a consumer that asked for first. Each has one record just before its offsets, which
// consumers drop.
func AppendGap(dst []byte, first, last int64) []byte {
	return gapmarker.AppendPlaceholder(dst, first, last)
}
