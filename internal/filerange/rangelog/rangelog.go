// Package rangelog is the capability of a backend to return record batches as ranges of its
// files or of its cache. Package fastpath tells whether a backend has it.
package rangelog

import (
	"context"
	"encoding/binary"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/filerange"
)

// Request asks for the whole batches from an offset on that fit into MaxBytes.
type Request struct {
	Partition backend.Partition
	Offset    int64
	MaxBytes  int
	// Outline asks for Batches.Outline. A backend that cannot provide it returns no range.
	Outline bool
}

// Batches are whole record batches. The receiver closes the range.
type Batches struct {
	*filerange.Range
	Bounds     backend.Bounds
	Records    int64 // without transaction markers
	LastOffset int64
	// Outline is what backend.Stable.Committed needs to know of the batches; see AppendOutline.
	Outline []byte
}

// Reader returns the batches that backend.Logs.Read would return. If ok is false, the caller uses
// Read instead, which also reports any error. Like Read, it reports [backend.Waiting] before it waits.
type Reader func(context.Context, Request) (_ Batches, ok bool)

// HeadSize is how much of a batch AppendOutline needs. A transaction marker has 78 bytes.
const HeadSize = 128

// AppendOutline adds a batch of size bytes to an outline, given its first HeadSize bytes or all of them. An outline is
// a series of batches. It has a small batch whole, so that a marker can be read, and only the header of any other.
func AppendOutline(outline, head []byte, size int64) []byte {
	if size <= HeadSize {
		return append(outline, head[:size]...)
	}
	const lengthAt, lengthEnd = 8, 12 // a batch's length counts the bytes after this field
	outline = append(outline, head[:lengthAt]...)
	outline = binary.BigEndian.AppendUint32(outline, record.HeaderSize-lengthEnd)
	return append(outline, head[lengthEnd:record.HeaderSize]...)
}
