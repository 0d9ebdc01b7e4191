package dispatch

import (
	"encoding/binary"

	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/filerange"
)

// This file lets a response refer to a range of a file, which the server sends with sendfile(2)
// instead of copying it. The handler attaches the range to the request's memory, gets a short
// placeholder, and puts that into the response. The server later looks up the range for the
// placeholder with [Response.Range]. See package filerange. The type memory tracks the buffers and
// ranges of one request.

// attachedRange is a range and its placeholder. The placeholder's bytes encode the range's index in
// memory.ranges.
type attachedRange struct {
	*filerange.Range
	placeholder []byte
	records     int64
}

const placeholderSize = 8

var _ filerange.Sink = (*memory)(nil)

// AcceptsRanges implements filerange.Sink.
func (m *memory) AcceptsRanges() bool { return m.acceptsRanges }

// Attach implements filerange.Sink. It keeps r for the response, and returns the placeholder that
// the handler puts into a byte field instead of the data.
func (m *memory) Attach(r *filerange.Range, records int64) []byte {
	placeholder := binary.BigEndian.AppendUint64(nil, uint64(len(m.ranges)))
	m.ranges = append(m.ranges, attachedRange{r, placeholder, records})
	return placeholder
}

// rangeOf returns the range for which part is the placeholder, or nil. It compares addresses, so
// that client data with the same bytes is not mistaken for a placeholder.
func (m *memory) rangeOf(part []byte) *filerange.Range {
	if len(part) != placeholderSize {
		return nil
	}
	if i := binary.BigEndian.Uint64(part); i < uint64(len(m.ranges)) && &m.ranges[i].placeholder[0] == &part[0] {
		return m.ranges[i].Range
	}
	return nil
}

// sizeOf returns how many bytes are sent for a byte field of a response: the size of the range if
// the field is a placeholder, and otherwise its length.
func (m *memory) sizeOf(part []byte) int {
	if r := m.rangeOf(part); r != nil {
		return r.Size()
	}
	return len(part)
}

// recordsOf returns the number of records in a byte field that holds batches or a placeholder.
func (m *memory) recordsOf(part []byte) int64 {
	if m.rangeOf(part) != nil {
		return m.ranges[binary.BigEndian.Uint64(part)].records
	}
	return record.Count(part)
}

func (m *memory) closeRanges() {
	for _, r := range m.ranges {
		r.Close()
	}
	m.ranges = nil
}

// HasRanges reports whether some of the slices from [Response.Pieces] may stand for ranges of files.
// That requires [Caller.SendsRanges].
func (a *Response) HasRanges() bool { return len(a.memory.ranges) > 0 }

// Range returns the range to send instead of a piece, or nil.
func (a *Response) Range(piece []byte) *filerange.Range { return a.memory.rangeOf(piece) }
