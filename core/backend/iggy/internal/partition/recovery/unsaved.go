package recovery

import (
	"context"
	"encoding/binary"
	"fmt"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/diskguard"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// This file suspends a partition after the server has failed to write it, usually because its disk is full.
// Sender.checkSaved (resolve.go) finds the unsaved messages, and calls suspend. A background task then calls tryResume
// until they are gone. The journal keeps the identity of the failed send, so that a gateway which takes the partition
// over can continue the suspension with Restore.

// Freezer is what a Suspension needs of a bounds.Tracker. While the log end offset is frozen, readers see no messages
// beyond it.
type Freezer interface {
	FreezeEnd(frozen bool)
	FreezeEndAt(message.Position)
}

// Suspension is for the kind of server that keeps serving the messages of a failed write from memory, and damages
// whatever is sent to that partition next. So a suspended partition rejects writes, and hides the unsaved messages from
// readers. It resumes when the server has dropped them, which takes a restart of the server.
type Suspension struct {
	Partition    *part.Identity
	Bounds       Freezer
	FailedWrites driver.FailedWrites // asks the server about unsaved messages
	DiskGuard    *diskguard.Guard    // lists the suspended partitions, whose writes are rejected
	Tasks        *tasks.Group
}

// unsavedResult returns the error for the producers of the send that has left unsaved messages. Unless it is certain
// that nothing was written, the error also says that the outcome is unknown.
func unsavedResult(unanswered *driver.Unanswered) error {
	if unanswered.Write == driver.NothingWritten {
		return diskguard.ErrUnsaved
	}
	return fmt.Errorf("%w: %w", backend.ErrOutcomeUnknown, diskguard.ErrUnsaved)
}

// findUnsaved asks the server whether the log ends with unsaved messages, and where they begin. failedSend has the ID
// of that send's last message (Last), and the lowest position at which the log can end if it includes the send (End).
func (s *Suspension) findUnsaved(ctx context.Context, failedSend driver.FailedSend) (from message.Position, unsaved bool, err error) {
	first, unsaved, err := s.FailedWrites.Unsaved(ctx, s.Partition.IggyTopic, s.Partition.Index, failedSend)
	return message.Position(first), unsaved, err
}

// recordFailedSend stores the send's identity in the journal, so that the next gateway recognizes its
// messages. It ignores an error, because tryResume calls it again. If the server cannot write the journal
// either, the next gateway has to wait for the server's restart anyway.
func (s *Suspension) recordFailedSend(ctx context.Context, failedSend driver.FailedSend) {
	key := s.Partition.Key(metastore.KeyFailedSend)
	if _, ok := s.Partition.Journal.Get(key); !ok {
		_ = s.Partition.Journal.CommitInTime(ctx, journal.Change{Key: key, Value: encodeFailedSend(failedSend)})
	}
}

// suspend rejects writes to the partition, and hides its messages from the given position on, until the server has
// dropped the unsaved ones.
func (s *Suspension) suspend(from message.Position, failedSend driver.FailedSend) {
	s.Partition.Log.Error("the Iggy server failed to write a partition to its disk; the partition rejects writes until you free disk space and restart the Iggy server",
		zap.Int64("offset", int64(from)))
	s.Bounds.FreezeEndAt(from)
	s.DiskGuard.Suspend(s.Partition.ID)
	// When a partition is deleted, or this gateway gives it up, the code that closes it removes it from the
	// DiskGuard. If that has happened just before Suspend above, the new entry would stay for ever, so it is removed
	// here.
	if s.Partition.Deleted() || s.Partition.WhyReleased() != nil {
		s.DiskGuard.Resume(s.Partition.ID)
	}
	s.Tasks.Go(func(ctx context.Context) {
		tasks.Every(ctx, diskguard.CheckInterval, func() (again bool) {
			if s.Partition.Deleted() {
				return false
			}
			resumed := s.tryResume(ctx, failedSend)
			return !resumed
		})
	})
}

// tryResume ends the suspension if the unsaved messages are gone.
func (s *Suspension) tryResume(ctx context.Context, failedSend driver.FailedSend) bool {
	_, unsaved, err := s.findUnsaved(ctx, failedSend)
	if unsaved {
		s.recordFailedSend(ctx, failedSend)
	}
	if unsaved || err != nil {
		return false
	}
	// The journal must forget the send before writes resume. A retry of the batch has the same message
	// IDs, so the next gateway would take its messages for the unsaved ones.
	if err := s.Partition.Journal.Set(ctx, s.Partition.Key(metastore.KeyFailedSend), nil); err != nil { // nil deletes
		return false
	}
	s.Bounds.FreezeEnd(false)
	s.DiskGuard.Resume(s.Partition.ID)
	s.Partition.Log.Info("the partition accepts writes again")
	return true
}

// Restore continues a suspension that the previous gateway has left in the journal. If the unsaved messages are gone by
// now, it deletes that entry instead.
func (s *Suspension) Restore(ctx context.Context) error {
	key := s.Partition.Key(metastore.KeyFailedSend)
	value, ok := s.Partition.Journal.Get(key)
	if !ok || s.DiskGuard.Suspended(s.Partition.ID) {
		return nil
	}
	failedSend := decodeFailedSend(value)
	from, unsaved, err := s.findUnsaved(ctx, failedSend)
	if unsaved {
		s.suspend(from, failedSend)
	} else if err == nil {
		err = s.Partition.Journal.Set(ctx, key, nil)
	}
	if err != nil {
		return fmt.Errorf("check partition %d of %s after a failed write: %w", s.Partition.Index, s.Partition.IggyTopic.Name, err)
	}
	return nil
}

// encodeFailedSend returns the message ID (16 bytes), followed by the end position (8 bytes, big-endian).
func encodeFailedSend(f driver.FailedSend) []byte {
	return binary.BigEndian.AppendUint64(f.Last[:], f.End)
}

// decodeFailedSend returns the zero value for bytes that it does not recognize.
func decodeFailedSend(b []byte) (f driver.FailedSend) {
	if len(b) == len(f.Last)+8 {
		n := copy(f.Last[:], b)
		f.End = binary.BigEndian.Uint64(b[n:])
	}
	return f
}
