package backend

import (
	"context"

	"github.com/google/uuid"
)

// Wrapper is a backend that adds behavior to another one. Embedding Backend hides
// the optional capabilities of the inner backend; Unwrap lets [As] find them:
//
//	func (w myWrapper) Unwrap() backend.Backend { return w.Backend }
//
// A plugin.BackendDecorator needs no such method. If another wrapper hides [Transactions] and the store
// already holds transactions, read_committed consumers get aborted and undecided records, and unfinished
// transactions never end. If it hides [Gateways], several active gateways do not start.
type Wrapper interface {
	Unwrap() Backend
}

// As returns the first backend in b's chain of wrappers that implements T, starting with b
// itself. Use it to look up an optional capability:
//
//	if epochs, ok := backend.As[backend.LeaderEpochs](b); ok { ... }
//
// A wrapper overrides a capability by implementing it. b may be a [Backend] or any of the
// narrower interfaces that a handler takes.
//
// As with errors.As, a wrapper whose Unwrap method returns a slice of backends is searched
// depth-first.
//
// This is what happens without each capability:
//
//   - [Health], health.Checker: /readyz does not check an open backend, or the coordinator.
//   - [LeaderEpochs]: The leader epoch is always 0.
//   - [TopicReplication]: Metadata lists one replica.
//   - [Transactions]: Transactional producers are refused.
//   - [TopicDefaults]: Topic defaults are read-only.
//   - [KeptTopics]: An unknown topic counts as deleted.
//   - [LossRecovery]: topics accept-loss changes nothing.
//   - [Mirrors]: migrate --offsets same is refused.
//   - [OffsetLimit]: A refusal by CommitOffsets blocks a decided transaction.
//   - [WatchCallbacks]: Every fetch checks all partitions of its session.
//   - [Concurrent]: Calls for one connection are serial.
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

// Health is the optional capability to report that a backend is open but cannot serve
// requests.
type Health interface {
	// Healthy returns nil if the backend can serve requests now, and otherwise the reason
	// why it cannot. It may be called before startup and after shutdown. It must return
	// when ctx is done.
	Healthy(ctx context.Context) error
}

// Healthy returns the result of b's [Health] check. A backend without that capability is
// healthy if its ClusterID method succeeds.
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
	// OnChange registers changed to be called whenever the backend signals grown. grown is
	// a channel that Logs.Watch returned for the single partition p. The calls end when
	// that watch is stopped. In addition to the events of Watch, the backend should signal
	// when the log start offset changes and when the partition fails.
	//
	// OnChange returns false if grown is not the backend's own channel for p, as when a
	// wrapper implements Watch itself. It does no I/O.
	//
	// changed may run with the backend's locks held. It must not block or call the backend.
	OnChange(p Partition, grown <-chan struct{}, changed func()) bool
}

// LeaderEpochs is the optional capability that lets consumers detect where a log has
// diverged from what they have read (KIP-101, KIP-320). Without it, every leader epoch is
// 0.
//
// Every record belongs to the epoch in which it was appended, and Logs.Read returns batches
// with that epoch. A backend must increase the epoch whenever offsets that it has served
// may be assigned again, for example after a restore or the loss of a log's tail. The new
// epoch must be higher than every epoch that it has served, including those of lost data,
// because clients ignore metadata with a lower epoch than they have seen.
type LeaderEpochs interface {
	// LeaderEpoch returns a topic's current epoch, which all of its partitions share. It
	// returns 0 for an unknown topic. It does no I/O. A new topic's epoch should not be below
	// that of an earlier topic with its name, because librdkafka remembers epochs by name.
	LeaderEpoch(topic uuid.UUID) int32
	// EpochAt returns the epoch of the first record at or after offset, or the current
	// epoch if there is no such record. It returns the same errors as Logs.Read.
	EpochAt(ctx context.Context, p Partition, offset int64) (int32, error)
	// EpochEnd returns where the records of the given epoch and all earlier epochs end. It
	// returns the same errors as Logs.Bounds.
	EpochEnd(ctx context.Context, p Partition, epoch int32) (EpochEnd, error)
}

// EpochEnd is the result of [LeaderEpochs.EpochEnd].
type EpochEnd struct {
	// Epoch is the highest epoch, up to the requested one, that is current or has
	// records in the log. If there is none, it is the requested epoch.
	Epoch int32
	// Offset is the offset of the first record of a later epoch, or the log end offset if
	// there is no such record. It is never below the log start offset.
	Offset int64
}
