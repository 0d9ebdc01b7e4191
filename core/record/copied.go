package record

import (
	"context"
	"fmt"
	"math"
)

// ClearProducer sets the producer ID, the producer epoch and the base sequence to -1, clears the transactional
// flag, and updates the CRC.
func (b *Batch) ClearProducer() {
	b.Attributes &^= transactionalBit
	b.SetProducer(-1, -1, -1)
}

// CheckCopied is [Check] for a batch that was copied from another log with its offsets. Such a
// batch has no producer, and compaction may have removed some or all of its records. Their keys and
// timestamps are not restricted. maxRecordBytes limits the size of a decompressed record.
//
// It returns the largest timestamp of the records, or the header's if that overrides theirs. For
// a batch without records it returns -1.
func CheckCopied(ctx context.Context, b Batch, maxRecordBytes int32) (maxTimestamp int64, err error) {
	switch {
	case !b.ValidCRC():
		return 0, fmt.Errorf("%w: CRC %08x in the header, %08x of the bytes", ErrCorrupt, b.CRC, checksum(b.Bytes))
	case b.Control(), b.Transactional(), b.ProducerID != -1, b.ProducerEpoch != -1, b.BaseSequence != -1:
		return 0, fmt.Errorf("%w: a copied batch must have no producer and belong to no transaction", ErrInvalid)
	case b.Count < 0, b.LastOffsetDelta < 0:
		return 0, fmt.Errorf("%w: %d records with a last offset delta of %d", ErrInvalid, b.Count, b.LastOffsetDelta)
	case b.Count == 0 && (len(b.Bytes) > HeaderSize || b.Codec() != None):
		return 0, fmt.Errorf("%w: a batch without records must have no content and no codec", ErrInvalid)
	case b.Count == 0:
		return -1, nil
	case b.Codec() == None:
		maxRecordBytes = math.MaxInt32 // the size of the batch bounds its records
	}
	previous := int32(-1)
	maxTimestamp = math.MinInt64
	err = b.walk(ctx, maxRecordBytes, func(index int32, f fields) (bool, error) {
		if f.offsetDelta <= previous || f.offsetDelta > b.LastOffsetDelta {
			return false, fmt.Errorf("%w: record %d has offset delta %d, which must be above %d and at most %d",
				ErrInvalid, index, f.offsetDelta, previous, b.LastOffsetDelta)
		}
		previous, maxTimestamp = f.offsetDelta, max(maxTimestamp, b.BaseTimestamp+f.timestampDelta)
		return true, nil
	})
	if b.LogAppendTime() {
		return b.MaxTimestamp, err
	}
	return maxTimestamp, err
}
