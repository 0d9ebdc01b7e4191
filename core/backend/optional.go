package backend

import (
	"context"

	"github.com/google/uuid"
)

// Wrapper is a backend that adds behavior to another one. Embedding Backend hides
// the optional capabilities of the inner backend; Unwrap lets [As] find them.
type Wrapper interface {
	Unwrap() Backend
}

// As returns the first backend in b's chain of wrappers that is a T, starting with
// b itself. It is how callers look up an optional capability:
//
//	if epochs, ok := backend.As[backend.LeaderEpochs](b); ok { ... }
//
// A wrapper overrides a capability by implementing it. b is a Backend, or any of
// the narrower interfaces that a handler takes.
//
// As with errors.As, a wrapper whose Unwrap method returns []Backend is searched
// depth-first.
func As[T any](b any) (found T, ok bool) {
	if found, ok = b.(T); ok {
		return found, true
	}
	switch wrapper := b.(type) {
	case Wrapper:
		return As[T](wrapper.Unwrap())
	case interface{ Unwrap() []Backend }:
		for _, inner := range wrapper.Unwrap() {
			if found, ok = As[T](inner); ok {
				break
			}
		}
	}
	return found, ok
}

// Health is the optional capability of a backend that can be open and yet unable
// to serve.
type Health interface {
	// Healthy returns nil, or the reason why the backend cannot serve now. It may
	// be called before startup and after shutdown, and returns when ctx ends.
	Healthy(ctx context.Context) error
}

// Healthy returns what b's [Health] reports. A backend without that capability is
// healthy while it is open.
func Healthy(ctx context.Context, b Backend) error {
	if h, ok := As[Health](b); ok {
		return h.Healthy(ctx)
	}
	_, err := b.ClusterID(ctx)
	return err
}

// WatchCallbacks is the optional capability to report which watched partition has changed.
// With it, a fetch session reads only the partitions that changed. Without it, every fetch
// checks all partitions of its session.
//
// A session watches each of its partitions separately, and also between fetches.
type WatchCallbacks interface {
	// OnChange makes the backend call changed whenever it signals grown, the channel that
	// Logs.Watch returned for p alone. The calls end when that watch is stopped. Besides the
	// events of Watch, the backend should signal a new log start offset and a failed partition.
	//
	// OnChange returns false if grown is not the backend's own channel for p, as when a
	// wrapper implements Watch itself. It does no I/O.
	//
	// changed may run with the backend's locks held. It must not block or call the backend.
	OnChange(p Partition, grown <-chan struct{}, changed func()) bool
}

// LeaderEpochs is the optional capability to tell consumers where a log diverged
// from what they have read (KIP-101, KIP-320). Without it, every epoch is 0.
//
// Every record belongs to the epoch in which it was appended, and Read returns
// batches with that epoch. A backend raises the epoch whenever offsets that it
// has served may be assigned again, as after a restore or a lost tail. The new
// epoch is higher than any that it has served, even from data that is now lost:
// clients ignore metadata with a lower epoch than they know.
type LeaderEpochs interface {
	// LeaderEpoch returns the current epoch of all partitions of a topic. It is 0
	// for a new or unknown topic. It does no I/O.
	LeaderEpoch(topic uuid.UUID) int32
	// EpochAt returns the epoch of the first record at or after an offset, or the
	// current epoch if there is none. Errors as Read.
	EpochAt(ctx context.Context, p Partition, offset int64) (int32, error)
	// EpochEnd returns where the records of an epoch and of all earlier epochs
	// end. Errors as Bounds.
	EpochEnd(ctx context.Context, p Partition, epoch int32) (EpochEnd, error)
}

// EpochEnd is the result of LeaderEpochs.EpochEnd.
type EpochEnd struct {
	// Epoch is the highest epoch, up to the requested one, that is current or has
	// records in the log. If there is none, it is the requested epoch.
	Epoch int32
	// Offset is that of the first record of a later epoch, or the log end offset.
	// It is not below the log start offset.
	Offset int64
}
