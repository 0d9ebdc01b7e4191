package record

import "encoding/binary"

// SetProducer makes the batch that of an idempotent producer, and sets the CRC.
func (b *Batch) SetProducer(id int64, epoch int16, baseSequence int32) {
	b.ProducerID, b.ProducerEpoch, b.BaseSequence = id, epoch, baseSequence
	seal(b.Bytes, *b, b.Attributes)
	b.CRC = binary.BigEndian.Uint32(b.Bytes[atCRC:])
}
