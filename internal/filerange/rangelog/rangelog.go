// Package rangelog is the capability of a backend to return record batches as ranges of its
// files or of its cache. Package fastpath tells whether a backend has it.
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
