// Package rangelog is the capability of a backend to return record batches as ranges of its
// files or of its cache. Unlike other capabilities, it is not found through wrappers: any wrapper may change
// what Read returns.
package rangelog

import (
	"context"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/filerange"
)

// Batches are whole record batches. The receiver closes the range.
type Batches struct {
	*filerange.Range
	Bounds     backend.Bounds
	Records    int64 // without transaction markers
	LastOffset int64
}

// Reader returns the batches that backend.Logs.Read would return. If ok is false, the caller uses
// Read instead, which also reports any error.
type Reader func(ctx context.Context, p backend.Partition, offset int64, maxBytes int) (_ Batches, ok bool)

// Provider is a backend that may have a Reader.
type Provider interface {
	// RangeReader returns nil unless self is the receiver. A wrapper that embeds a provider
	// inherits this method, and must not be bypassed.
	RangeReader(self backend.Logs) Reader
}

// Of returns the reader of a backend, or nil.
func Of(logs backend.Logs) Reader {
	if p, ok := logs.(Provider); ok {
		return p.RangeReader(logs)
	}
	return nil
}
