// Package durability decides when a partition's writes are synced, shown to consumers and acknowledged.
// A store chooses one Mode when it opens:
//
//	Synced   with storage.sync: write, sync, show, acknowledge
//	Flushed  without it: write, show, acknowledge; sync for flush.messages, flush.ms and full segments
//
// # Invariants
//
//   - A write is acknowledged only after its Waiter, if it has one. So is a retry of that write.
//   - Where syncs are promised, no segment begins before the previous one is durable.
//   - With storage.sync, a segment's records stay hidden until its file's name is durable (names.go).
//   - A failed sync takes its partition offline until the store has reopened (syncer.go). If a file
//     merely cannot be opened for a sync, the partition stays online and the next sync tries again.
//     Either way the batch is in the log, so its producer gets backend.ErrOutcomeUnknown.
//   - More load never makes a write more expensive. When the volume is the limit, appends wait for their
//     admission, and those of the busiest connections wait longest.
//
// Package wal states the invariants of the shared write-ahead log.
//
// # Terms
//
// A batch is shown when the high watermark moves past it, so that consumers see it. An append is admitted when it may
// be written without overloading the volume. The shared log is the write-ahead log of package wal. A trim syncs the
// segments that have entries there, and then drops those entries.
package durability

import (
	"context"
	"fmt"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/wal"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// Mode is how the writes of a store become durable.
type Mode interface {
	// Admit waits until the volume can take the first of n appends, and returns how many of them the permit
	// covers. The caller holds no lock of a partition.
	Admit(ctx context.Context, n int, size func(i int) int64) (_ wal.Permit, count int, _ error)
	// Track returns the Tracker for one partition.
	Track(Log, Topic) Tracker
	// VisibleIsDurable reports whether every record that consumers see survives a power failure. If so, a checkpoint
	// may call the whole visible log synced.
	VisibleIsDurable() bool
	// CreatedDir is called after a topic's directory has been created in parent. A mode that promises durability
	// starts a sync of parent, so that the new name survives a power failure.
	CreatedDir(parent string) error
	// SyncQueued runs the syncs that have been left to the background.
	SyncQueued()
	// SyncAtShutdown makes the logs durable. All other work has stopped.
	SyncAtShutdown([]Log) error
}

// Tracker follows the writes of one partition. The partition calls it with its write lock held, so
// calls never overlap.
type Tracker interface {
	// CreatedFile is called after the file of a new segment has been created in dir, and before records are written to
	// it. A mode that promises durability starts a sync of dir.
	CreatedFile(dir string) error
	// AwaitName waits until that sync has ended. If it has failed, the partition is offline.
	AwaitName()
	// Wrote is called after a batch has been written to the last segment. It shows the batch to consumers, at once or
	// after its sync.
	Wrote(Write)
	// Pending returns what an acknowledgement of the writes so far must wait for, or nil.
	Pending() Waiter
	// BeforeRoll is called before a new segment is created after an existing one. An error prevents the roll.
	BeforeRoll() error
	// Rolled is called after a roll. old has been sealed, and the new segment begins at the offset next.
	Rolled(old segment.Segment, next int64)
	// Recovered is called after recovery, with the segments that the previous process may not have synced.
	Recovered([]segment.Segment) error
	// SyncWithin applies flush.ms to the writes so far.
	SyncWithin(ms int64)
	// SyncAll makes the writes so far durable. It may be called only if the log has a segment.
	SyncAll() error
}

// Write is a batch at the end of a segment.
type Write struct {
	File  *segment.File
	Batch []byte
	// Extent describes the segment up to the end of the batch.
	Extent schema.Extent
	// AppendSize is the size of all batches that will wait for the same sync.
	AppendSize int64
}

func (w Write) position() int64 { return w.Extent.Size - int64(len(w.Batch)) }

// Log is what this package needs of a partition. Only MarkDirty takes its write lock.
type Log interface {
	ID() schema.Partition
	Err() error
	Status() (segment.Status, error)
	Snapshot(from int64) (segment.Snapshot, error)
	Show(f *segment.File, from int64, to schema.Extent)
	MarkSynced(from, to int64)
	MarkDirty()
	Fail(error)
}

// Topic has the flush settings of a partition.
type Topic interface {
	FlushConfig() *topicconfig.Config
}

// Waiter is a sync that an acknowledgement waits for. Await calls its methods in their order, but may skip start.
type Waiter interface {
	start()
	awaitSharedLog(context.Context) error
	awaitSegment(context.Context) error
}

// Await waits for the syncs of one request, and returns the error of each. Every step is taken for all
// of them before the next, so that they run concurrently.
func Await(ctx context.Context, waiters []Waiter) []error {
	if len(waiters) > 1 { // a single one starts when it is awaited, which can save a goroutine
		for _, w := range waiters {
			w.start()
		}
	}
	errs := make([]error, len(waiters))
	for i, w := range waiters {
		errs[i] = w.awaitSharedLog(ctx)
	}
	for i, w := range waiters {
		if errs[i] == nil {
			errs[i] = w.awaitSegment(ctx)
		}
	}
	return errs
}

// outcomeUnknown is the error for a batch that was written but not synced. It may be there after a restart.
func outcomeUnknown(err error) error { return fmt.Errorf("%w: %w", backend.ErrOutcomeUnknown, err) }
