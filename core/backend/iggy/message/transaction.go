package message

import (
	"encoding/binary"
	"fmt"

	"github.com/iggykafka/gateway/core/record"
)

// The user headers of a transactional record and of a transaction marker.
const (
	// headerTransaction holds a label.
	headerTransaction = "kafka.txn"
	// headerProducer holds the producer id (i64) and epoch (i16), little-endian.
	headerProducer = "kafka.producer"

	producerSize = 8 + 2
)

// label is the value of kafka.txn, which says whether a message is a transaction's record or its marker.
// It is empty for a message outside transactions.
type label string

const (
	labelRecord label = "record"
	labelCommit label = "commit"
	labelAbort  label = "abort"
)

// markerSize is the length of a marker's payload: the coordinator epoch (i32, little-endian).
const markerSize = 4

// transactionalAttribute is the bit in a batch's attributes.
const transactionalAttribute = 0x10

// transaction says to which producer's transaction a message belongs. The zero value means none.
type transaction struct {
	label         label
	producerID    int64
	producerEpoch int16
}

func (t transaction) isMarker() bool { return t.label == labelCommit || t.label == labelAbort }

// appendHeaders appends the user headers that store t.
func (t transaction) appendHeaders(block []byte) []byte {
	if t.label == "" {
		return block
	}
	var producer [producerSize]byte
	binary.LittleEndian.PutUint64(producer[:], uint64(t.producerID))
	binary.LittleEndian.PutUint16(producer[8:], uint16(t.producerEpoch))
	return appendEntry(appendOwnHeader(block, headerTransaction, string(t.label)), kindString, headerProducer, nil, producer[:])
}

// transaction returns the transaction that the parsed headers of m name, or an error if they are invalid.
func (f *ownHeaders) transaction(m *Message) (t transaction, _ error) {
	switch string(f.label) {
	case "":
		return t, nil
	case string(labelRecord):
		t.label = labelRecord
	case string(labelCommit):
		t.label = labelCommit
	case string(labelAbort):
		t.label = labelAbort
	}
	validPayload := !t.isMarker() || len(m.Payload) == markerSize
	if t.label != "" && len(f.producer) == producerSize && validPayload {
		t.producerID = int64(binary.LittleEndian.Uint64(f.producer))
		t.producerEpoch = int16(binary.LittleEndian.Uint16(f.producer[8:]))
		if t.producerID >= 0 && t.producerEpoch >= 0 {
			return t, nil
		}
	}
	return transaction{}, fmt.Errorf("%w: invalid transaction headers", ErrUnreadable)
}

// encodeMarker fills m with a marker. Its id is random, because a marker has no sequence and
// may be repeated.
func (c *batchEncoder) encodeMarker(m *Message, marker record.Marker) error {
	t := transaction{labelAbort, marker.ProducerID, marker.ProducerEpoch}
	if marker.Commit {
		t.label = labelCommit
	}
	c.begin(record.None, t)
	m.Header.Id = c.random
	payload := binary.LittleEndian.AppendUint32(c.memory.take(markerSize), uint32(marker.CoordinatorEpoch))
	return c.encode(m, c.batch.MaxTimestamp, &record.Record{Value: payload})
}

// marker returns the marker that m stores.
func (t transaction) marker(m *Message) record.Marker {
	return record.Marker{
		ProducerID: t.producerID, ProducerEpoch: t.producerEpoch, Commit: t.label == labelCommit,
		CoordinatorEpoch: int32(binary.LittleEndian.Uint32(m.Payload)),
	}
}

// Transactional reports whether a message is a transactional record or a marker, and returns
// a batch that stands for it. A marker's batch is complete. A record's batch has only its
// offset, attributes, producer id and producer epoch. It does not recognize copies; see [IsCopy].
func Transactional(m *Message) (record.Batch, bool) {
	var found ownHeaders
	if !found.parse(m.UserHeaders, nil) || string(found.version) != layoutVersion {
		return record.Batch{}, false
	}
	t, _ := found.transaction(m)
	switch {
	case t.label == "":
		return record.Batch{}, false
	case t.isMarker():
		b := t.marker(m).Batch(originTime(m))
		b.SetBaseOffset(int64(m.Header.Offset))
		return b, true
	}
	return record.Batch{
		BaseOffset: int64(m.Header.Offset), Attributes: transactionalAttribute, ProducerID: t.producerID, ProducerEpoch: t.producerEpoch,
	}, true
}

// addMarker appends the control batch of the marker m, if it fits.
func (a *appending) addMarker(m *Message, timestamp int64) bool {
	a.finish()
	offset := int64(m.Header.Offset)
	a.marker = a.decoder.transaction.marker(m).AppendBatch(a.marker[:0], offset, timestamp)
	if len(a.marker) > a.room() && !a.needsOne() {
		return false
	}
	a.out, a.begin = append(a.out, a.marker...), offset+1
	return true
}

// continues reports whether the record that was just decoded may join the open batch. A gap
// ends a transactional batch, because the missing offset may have been a marker.
func (a *appending) continues(offset int64) bool {
	if a.transaction.label == "" {
		return a.decoder.transaction.label == ""
	}
	return a.decoder.transaction == a.transaction && offset == a.last+1
}
