package message

import (
	"encoding/binary"
	"math"

	"github.com/iggykafka/gateway/core/record"
)

// NewFiller returns a batch of at least size bytes that has no record and takes no offset: its last
// offset delta is -1.
//
// Iggy never deletes its active segment. To erase records there, the gateway sends such batches until Iggy
// seals the segment. Like any message of the batch format, theirs has a [Mark], so it also shows at which
// offset the log continues.
func NewFiller(size int) record.Batch {
	var b record.Builder
	b.Begin(nil, record.Start{BaseTimestamp: -1})
	bytes := append(b.Finish(0), make([]byte, max(size-record.HeaderSize, 0))...)
	binary.BigEndian.PutUint32(bytes[atBatchLength:], uint32(len(bytes)-atBatchLength-4)) // #nosec G115 -- callers ask for little
	binary.BigEndian.PutUint32(bytes[atLastOffsetDelta:], math.MaxUint32)
	filler, _, _ := record.Parse(bytes)
	filler.ClearProducer() // this also recomputes the CRC
	return filler
}

// These are the positions of two fields in the header of a batch.
const (
	atBatchLength     = 8
	atLastOffsetDelta = 23
)

// IsFiller reports whether a batch is from NewFiller.
func IsFiller(b *record.Batch) bool { return b.Count == 0 && b.LastOffsetDelta == -1 }
