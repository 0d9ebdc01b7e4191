package message

import (
	"bytes"
	"fmt"
	"math"
	"slices"

	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/storage/gapmarker"
)

// DefaultBatchBytes is the default of [Batcher.BatchBytes].
const DefaultBatchBytes = 1 << 20

// Batcher converts polled Iggy messages into Kafka record batches for a Fetch response. Set its fields before
// the first call of [Batcher.Append]. It reuses its buffers between calls, and is not safe for concurrent use.
type Batcher struct {
	// BatchBytes is the maximum size of a batch before compression. 0 means DefaultBatchBytes. A larger record
	// gets a batch of its own.
	BatchBytes int
	// Codec compresses the batches. A batch that it would not make smaller is left uncompressed.
	Codec record.Codec
	// ProducerCodec compresses a record as its producer did, if its message names
	// a codec. Codec applies to the others. A batch ends where the codec changes.
	ProducerCodec bool
	// LogAppendTime gives each record the time at which it was appended. That is the gateway's time for a
	// message that a gateway wrote, and the Iggy server's for a message of a native client. A batch ends where
	// that time changes.
	LogAppendTime bool
	// Writer names the journal and the partition of the messages. It lets the Batcher recognize the copies of
	// transactional messages (see [IsCopy]). A copied record becomes an ordinary one, and a copied marker a gap.
	Writer Writer
	// Unreadable, if not nil, is called for each message that is skipped because it cannot be decoded. The
	// error matches ErrUnreadable.
	Unreadable func(offset int64, err error)

	decoder decoder
	builder record.Builder
	marker  []byte // memory for a control batch
}

// Want holds the start offset and the size limit for one call of [Batcher.Append].
type Want struct {
	// From is the offset that the consumer has asked for. Messages below it are skipped. If the first message
	// has a higher offset, the first batch still begins at From, and so covers the gap.
	From int64
	// MaxBytes limits the number of bytes that are appended. Only AtLeastOne can exceed it.
	MaxBytes int
	// AtLeastOne appends the first record even if it exceeds MaxBytes (KIP-74). Its batch then has no other
	// record.
	AtLeastOne bool
}

// Batched reports how far a call of [Batcher.Append] got.
type Batched struct {
	// Messages is the number of leading messages that were consumed, including skipped ones.
	Messages int
	// Next is the offset at which to continue. It follows the last consumed message, and is at least
	// Want.From.
	Next int64
	// Records and Bytes are the numbers of records and of bytes that were appended.
	Records, Bytes int
}

// Append converts as many leading messages as fit w.MaxBytes into whole batches, appends those to dst and
// returns the result. The offsets of the messages must ascend.
//
// An offset without a readable message becomes a gap, which a batch may have inside and at both ends, as after
// compaction. A transactional batch or a marker covers no gap, because its offsets decide which transaction it
// belongs to. If no message is readable, nothing is appended; see [AppendGap].
func (b *Batcher) Append(dst []byte, messages []Message, w Want) ([]byte, Batched) {
	a := appending{Batcher: b, want: w, out: dst, start: len(dst), begin: w.From, done: Batched{Next: w.From}}
	if b.Codec == record.None && cap(dst)-len(dst) < w.MaxBytes {
		a.out = slices.Grow(dst, estimate(messages, w))
	}
	for a.done.Messages < len(messages) && a.message(&messages[a.done.Messages]) {
		a.done.Messages++
		if a.open && a.decoder.plain() && !a.copied {
			a.addSimilar(messages[a.done.Messages:])
		}
	}
	a.finish()
	b.decoder.forget()
	a.done.Bytes = len(a.out) - a.start
	return a.out, a.done
}

// appending is the state of one call of Append.
type appending struct {
	*Batcher
	want  Want
	out   []byte // dst with the batches that are finished
	start int    // the length of dst, at which those batches begin
	done  Batched
	begin int64 // the offset at which the next batch begins, so that it covers any gap before its first record
	// copied is true if the last decoded message is the copy of a transactional one. A message with the same user
	// headers may then still belong to a transaction.
	copied bool

	// These describe the batch that is being built after the end of out, if open is true.
	open        bool
	base        int64 // its base offset
	baseTime    int64 // its base timestamp
	last        int64 // the offset of its last record
	codec       record.Codec
	transaction transaction
}

// recordFrame is the approximate overhead of a record in a batch, besides its key, value and headers.
const recordFrame = 16

// estimate returns the approximate size of the batches. It is an upper bound unless the messages have
// unusually many headers.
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

// message converts or skips one message. It returns false if the message does not fit.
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
	a.copied = a.decoder.transaction.label != "" && a.decoder.ownHeaders.isCopy(m.Header.Id, &a.Writer)
	if a.copied && a.decoder.transaction.isMarker() {
		a.done.Next = offset + 1
		return true
	}
	if a.copied {
		a.decoder.transaction = transaction{}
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

// add adds the decoded record to the open batch, or else to a new batch. It returns false if it does not fit.
func (a *appending) add(m *Message, timestamp int64) bool {
	offset, r, codec := int64(m.Header.Offset), &a.decoder.record, a.Codec
	if a.ProducerCodec && a.decoder.ownHeaders.codec != record.None {
		codec = a.decoder.ownHeaders.codec
	}
	if a.open {
		if codec == a.codec && a.continues(offset) && a.extend(r, offset, timestamp) {
			return true
		}
		a.finish()
	}
	t := a.decoder.transaction
	base := a.begin
	// The batch does not cover the gap before its first record if that is too wide for an offset delta, or if the
	// batch is transactional, which the label shows.
	if offset-base > math.MaxInt32 || t.label != "" {
		base = offset
	}
	r.OffsetDelta, r.TimestampDelta = int32(offset-base), 0
	// Unless the record must be returned, begin a batch only if it fits, and is worth compressing.
	if need := record.HeaderSize + record.RecordSize(r); !a.needsOne() && (need > a.room() || a.tooLittleToCompress(codec)) {
		return false
	}
	_, _, sequence, _, _ := ParseID(m.Header.Id)
	a.builder.Begin(a.out, record.Start{
		BaseOffset: base, BaseTimestamp: timestamp, Codec: codec, LogAppendTime: a.LogAppendTime,
		Transactional: t.label != "", ProducerID: t.producerID, ProducerEpoch: t.producerEpoch, BaseSequence: sequence,
	})
	a.builder.Add(r)
	a.open = true
	a.base = base
	a.baseTime = timestamp
	a.codec = codec
	a.transaction = t
	return true
}

// addSimilar adds to the open batch the leading messages that directly follow its last record
// and have the same user headers. They need no decoding, because only their values and times
// differ. Records without a key usually come in such runs.
func (a *appending) addSimilar(messages []Message) {
	d := &a.decoder
	if a.done.Next != a.last+1 {
		return // the last decoded message was skipped, so the decoder does not describe the last record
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

// extend adds a record to the open batch. It returns false if the record does not fit or needs a new batch.
func (a *appending) extend(r *record.Record, offset, timestamp int64) bool {
	if offset-a.base > math.MaxInt32 || a.LogAppendTime && timestamp != a.baseTime {
		return false
	}
	r.OffsetDelta, r.TimestampDelta = int32(offset-a.base), timestamp-a.baseTime
	return a.builder.AddWithin(r, min(a.batchBytes(), a.room()))
}

// finish ends the open batch. Unless that is transactional, it also covers the skipped offsets after its last
// record.
func (a *appending) finish() {
	if !a.open {
		return
	}
	a.begin = a.done.Next
	if a.transaction.label != "" {
		a.begin = a.last + 1
	}
	lastOffsetDelta := min(a.begin-1-a.base, math.MaxInt32)
	a.out = a.builder.Finish(int32(lastOffsetDelta))
	a.open = false
}

// room returns the number of bytes that may still follow the finished batches.
func (a *appending) room() int { return a.want.MaxBytes - (len(a.out) - a.start) }

// tooLittleToCompress reports whether so few bytes remain that another compressed batch is not worth building.
func (a *appending) tooLittleToCompress(codec record.Codec) bool {
	return codec != record.None && a.done.Records > 0 && a.room() < min(a.batchBytes(), a.want.MaxBytes)/8
}

func (b *Batcher) batchBytes() int {
	if b.BatchBytes <= 0 {
		return DefaultBatchBytes
	}
	return min(b.BatchBytes, largestBatch)
}

// largestBatch limits the size of a batch in bytes. It is far above Iggy's largest message, and fits a batch's
// length field.
const largestBatch = 1 << 30

// AppendGap appends to dst one batch that moves a consumer that has asked for first past the offsets from first
// to last, inclusive, which have no records. It must be the first batch of a read.
//
// The batch is a placeholder with one record just before its range, which consumers discard. If the gap is too
// wide for that, as after a crash or an accepted loss, it is an empty batch at last. The Fetch handler replaces
// either with what the consumer's version can pass.
func AppendGap(dst []byte, first, last int64) []byte {
	if last-first < gapmarker.MaxPlaceholderOffsets {
		return gapmarker.AppendPlaceholder(dst, first, last)
	}
	var empty record.Builder
	empty.Begin(dst, record.Start{BaseOffset: last, BaseTimestamp: -1})
	return empty.Finish(0)
}
