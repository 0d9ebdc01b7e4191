// Package filerange lets a response refer to bytes instead of containing a copy of them. The bytes are either in a
// file, which the server then sends with sendfile(2), or in the memory of a backend's cache.
//
// A backend returns a [Range] (see package rangelog). The handler attaches it to the request's
// [Sink] and puts the placeholder into its response. The dispatcher encodes the response around
// the placeholder, and closes the range after the server has sent it.
//
// Nothing else may see such a response, because a placeholder is not the data. A backend
// therefore offers ranges only to a caller that holds that very backend, not a wrapper of it, and
// the dispatcher accepts them only from a handler that nothing wraps.
package filerange

import "errors"

// ErrFile marks errors of [Range.Send] that are the file's, not the socket's.
var ErrFile = errors.New("cannot send from file")

// Range is a part of an open file, or borrowed memory. It has its own descriptor, so it stays valid
// when the file is closed, replaced or deleted. One goroutine uses it at a time.
type Range struct {
	// Memory is nil for a file. Otherwise the server writes it instead of calling Send.
	Memory [][]byte

	fd         int
	pos        int64
	size, sent int
	failure    error
	closed     func(failure error)
}

// InMemory returns a range of bytes that do not change until Close calls release.
func InMemory(pieces [][]byte, release func()) *Range {
	r := &Range{Memory: pieces, closed: func(error) { release() }}
	for _, piece := range pieces {
		r.size += len(piece)
	}
	return r
}

// Close releases the range.
func (r *Range) Close() {
	if r.Memory == nil {
		r.closeFile()
	}
	r.closed(r.failure)
}

// Size returns the length in bytes.
func (r *Range) Size() int { return r.size }

// Truncate shortens the range of a file to size bytes, before it is sent.
func (r *Range) Truncate(size int) { r.size = min(r.size, size) }

// Sink takes the ranges of one response. The handler.Memory of a call implements it.
type Sink interface {
	// AcceptsRanges reports whether Attach may be called.
	AcceptsRanges() bool
	// Attach takes ownership of a range with a number of records, and returns the placeholder for
	// its bytes. The response may leave the placeholder out, or have it in one of its
	// handler.Spec.Parts.
	Attach(r *Range, records int64) (placeholder []byte)
}
