package recovery

import (
	"context"
	"encoding/binary"
	"fmt"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/diskguard"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/journal"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// This file suspends a partition after the server has failed to write it, usually because its disk is full. One kind of
// server then keeps returning the unsaved messages from memory, and damages whatever is sent to that partition next. So a
// suspended partition rejects writes, and hides the unsaved messages from readers. It resumes when the server has dropped
// them, which takes a restart of the server.
//
// The server is asked about a driver.FailedSend, which identifies the failed send by the ID of its last message and by
// the position after it. The journal keeps that, so that a gateway which takes over can continue the suspension.

// Suspension suspends and resumes one partition.
type Suspension struct {
	Partition    *part.Identity
	Bounds       Freezer
	FailedWrites driver.FailedWrites // asks the server about unsaved messages
	DiskGuard    *diskguard.Guard    // lists the suspended partitions, whose writes are rejected
	Tasks        *tasks.Group
}

// Freezer is what a Suspension needs of a bounds.Tracker. While the log end offset is frozen, readers see no messages
// beyond it.
type Freezer interface {
	FreezeEnd(frozen bool)
	FreezeEndAt(message.Position)
}

// suspendIfUnsaved suspends the partition and returns diskguard.ErrUnsaved if the log ends with unsaved messages.
// Otherwise it unfreezes the log end offset, which an unanswered send leaves frozen. failedSend is zero if no particular
// send is suspected.
func (s *Sender) suspendIfUnsaved(ctx context.Context, failedSend driver.FailedSend) error {
	firstUnsaved, unsaved, err := s.Suspension.findUnsaved(ctx, failedSend)
	// An error response of the server is ignored here, because the caller's next poll reports it.
	if err != nil && !isServerError(err) {
		return err
	}
	if !unsaved {
		s.Bounds.FreezeEnd(false)
		return nil
	}
	s.writerState.ForgetEndAndProducers() // the producers' sequence numbers must not include the unsaved batches
	s.verifiedConnection = noConnection   // so that the next send is read back, to verify that the server has stored it
	s.Suspension.storeFailedSend(ctx, failedSend)
	s.Suspension.suspend(firstUnsaved, failedSend)
	return diskguard.ErrUnsaved
}

// findUnsaved asks the server whether the log ends with unsaved messages, and where they begin.
func (s *Suspension) findUnsaved(ctx context.Context, failedSend driver.FailedSend) (message.Position, bool, error) {
	first, unsaved, err := s.FailedWrites.Unsaved(ctx, s.Partition.IggyTopic, s.Partition.Index, failedSend)
	return message.Position(first), unsaved, err
}

// storeFailedSend stores the failed send in the journal, unless that has one. It ignores an error, because it is called
// again for as long as the suspension lasts.
func (s *Suspension) storeFailedSend(ctx context.Context, failedSend driver.FailedSend) {
	key := s.Partition.Key(metastore.KeyFailedSend)
	if _, ok := s.Partition.Journal.Get(key); !ok {
		_ = s.Partition.Journal.CommitInTime(ctx, journal.Change{Key: key, Value: encodeFailedSend(failedSend)})
	}
}

func (s *Suspension) deleteFailedSend(ctx context.Context) error {
	return s.Partition.Journal.Set(ctx, s.Partition.Key(metastore.KeyFailedSend), nil)
}

// suspend rejects writes, hides the unsaved messages, and starts a task that resumes the partition when they are gone.
func (s *Suspension) suspend(firstUnsaved message.Position, failedSend driver.FailedSend) {
	s.Partition.Log.Error("the Iggy server failed to write a partition to its disk; "+
		"the partition rejects writes until you free disk space and restart the Iggy server",
		zap.Int64("offset", int64(firstUnsaved)))
	s.Bounds.FreezeEndAt(firstUnsaved)
	s.DiskGuard.Suspend(s.Partition.ID)
	// Closing a partition removes it from the DiskGuard. If it was closed just before Suspend, nobody else would remove
	// the new entry.
	closed := s.Partition.Deleted() || s.Partition.WhyReleased() != nil
	if closed {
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
func (s *Suspension) tryResume(ctx context.Context, failedSend driver.FailedSend) (resumed bool) {
	_, unsaved, err := s.findUnsaved(ctx, failedSend)
	if unsaved {
		s.storeFailedSend(ctx, failedSend)
		return false
	}
	if err != nil {
		return false
	}
	// The journal must forget the send before writes resume. A retry of the batch has the same message IDs, so the next
	// gateway would take its messages for the unsaved ones.
	if err := s.deleteFailedSend(ctx); err != nil {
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
	encoded, ok := s.Partition.Journal.Get(s.Partition.Key(metastore.KeyFailedSend))
	if !ok || s.DiskGuard.Suspended(s.Partition.ID) {
		return nil
	}
	failedSend := decodeFailedSend(encoded)
	firstUnsaved, unsaved, err := s.findUnsaved(ctx, failedSend)
	if unsaved {
		s.suspend(firstUnsaved, failedSend)
	} else if err == nil {
		err = s.deleteFailedSend(ctx)
	}
	if err != nil {
		return fmt.Errorf("check partition %d of %s after a failed write: %w", s.Partition.Index, s.Partition.IggyTopic.Name, err)
	}
	return nil
}

// encodeFailedSend returns the last message's ID (16 bytes), followed by the end position (8 bytes, big-endian).
func encodeFailedSend(send driver.FailedSend) []byte {
	return binary.BigEndian.AppendUint64(send.Last[:], send.End)
}

// decodeFailedSend returns the zero value for bytes that it does not recognize.
func decodeFailedSend(encoded []byte) (send driver.FailedSend) {
	if len(encoded) == len(send.Last)+8 {
		idLength := copy(send.Last[:], encoded)
		send.End = binary.BigEndian.Uint64(encoded[idLength:])
	}
	return send
}
