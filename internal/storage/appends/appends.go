// Package appends reports the batches that pass through a backend, so that their arrival can be dated.
package appends

import (
	"context"
	"sync/atomic"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/storage/fastpath"
)

// Observer is told the base offset of a batch that has just been stored. It must not block.
type Observer func(p backend.Partition, baseOffset int64)

// Backend wraps a backend. [backend.As] finds it.
type Backend struct {
	backend.Backend
	fastpath.Offer
	observer atomic.Pointer[Observer]
}

// Wrap returns inner with all its capabilities and fast paths.
func Wrap(inner backend.Backend) *Backend {
	b := &Backend{Backend: inner}
	b.Offer = fastpath.NewOffer(b, fastpath.Of(inner))
	return b
}

// Unwrap implements backend.Wrapper.
func (b *Backend) Unwrap() backend.Backend { return b.Backend }

// Observe sets the observer of all later appends.
func (b *Backend) Observe(o Observer) { b.observer.Store(&o) }

// Append implements backend.Logs.
func (b *Backend) Append(ctx context.Context, batches []backend.Append) []backend.Appended {
	results := b.Backend.Append(ctx, batches)
	for i := range min(len(results), len(batches)) {
		if r := &results[i]; r.Err == nil && !r.Duplicate {
			b.Report(batches[i].Partition, r.BaseOffset)
		}
	}
	return results
}

// Report tells the observer of a batch that has just been stored. Imports into mirrors need that, because they bypass Append.
func (b *Backend) Report(p backend.Partition, baseOffset int64) {
	if observe := b.observer.Load(); observe != nil {
		(*observe)(p, baseOffset)
	}
}
