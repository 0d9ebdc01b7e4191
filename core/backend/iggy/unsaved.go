package iggy

import (
	"context"
	"encoding/binary"
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
)

// A server whose disk is full serves the messages of a failed send from memory, and
// damages whatever is sent to that partition next (see driver.FailedWrites). Such a partition is
// suspended: it rejects writes, and readers do not see the unsaved messages. It resumes
// when the server has dropped them, which takes a restart of the server.

// resumeInterval is the time between two checks of a suspended partition.
const resumeInterval = 250 * time.Millisecond

// errUnsaved is the error of a write to a suspended partition.
var errUnsaved = fmt.Errorf("%w: the Iggy server failed to write to its disk; free disk space and restart the Iggy server", backend.ErrStorage)

// unsavedOutcome is the error of the send that left the unsaved messages. After a failed
// segment write none of them survives the restart. After a failed index write some may.
func unsavedOutcome(lost *driver.Unanswered) error {
	if lost.Write == driver.NothingWritten {
		return errUnsaved
	}
	return fmt.Errorf("%w: %w", backend.ErrOutcomeUnknown, errUnsaved)
}

// freezeEnd sets whether polls may advance the log end offset. They must not from the
// start of a send until it is known that the server saved it: consumers would get
// records that can still disappear, and their disappearance would count as a loss.
func (p *partition) freezeEnd(frozen bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.frozen = frozen
}

// checkSaved suspends the partition and returns errUnsaved if its log ends with unsaved
// messages. Only the partition's writer calls it.
func (p *partition) checkSaved(ctx context.Context, known driver.FailedSend) error {
	from, unsaved, err := p.unsaved(ctx, known)
	switch {
	case err != nil && driver.Code(err) == 0:
		return err
	case !unsaved: // the caller's next poll reports an error of the server
		p.freezeEnd(false)
		return nil
	}
	p.writer.forget()
	p.writer.proven = 0
	p.recordFailedSend(ctx, known)
	p.suspend(from, known)
	return errUnsaved
}

// recordFailedSend lets the next gateway recognize the send. After an error, tryResume
// calls it again. If the journal has failed too, the next gateway waits for the server's
// restart anyway.
func (p *partition) recordFailedSend(ctx context.Context, known driver.FailedSend) {
	key := partitionKey(keyUnsaved, p.id)
	if _, ok := p.store.ledger.Get(key); !ok {
		_ = p.store.commitInTime(ctx, []journal.Change{{Key: key, Value: encodeFailedSend(known)}})
	}
}

func (p *partition) unsaved(ctx context.Context, known driver.FailedSend) (from int64, unsaved bool, err error) {
	if p.store.caps.FailedWrites == nil {
		return 0, false, nil
	}
	first, unsaved, err := p.store.caps.FailedWrites.Unsaved(ctx, p.at, p.index, known)
	return int64(first), unsaved, err
}

// suspend rejects writes to the partition, and hides the offsets starting at from, until
// the server has dropped the unsaved messages.
func (p *partition) suspend(from int64, known driver.FailedSend) {
	p.store.log.Error("the Iggy server failed to write a partition to its disk; the partition rejects writes until you free disk space and restart the Iggy server",
		append(p.named(), zap.Int64("offset", from))...)
	p.mu.Lock()
	p.frozen = false
	p.raise(from)
	p.frozen = true
	p.mu.Unlock()
	p.store.suspended.set(p, true)
	p.store.run(func(ctx context.Context) {
		ticker := time.NewTicker(resumeInterval)
		defer ticker.Stop()
		for p.store.topicOf(p) != nil {
			select {
			case <-ctx.Done():
				return
			case <-ticker.C:
			}
			if p.tryResume(ctx, known) {
				return
			}
		}
	})
}

// tryResume ends the suspension if the unsaved messages are gone.
func (p *partition) tryResume(ctx context.Context, known driver.FailedSend) bool {
	_, unsaved, err := p.unsaved(ctx, known)
	if unsaved {
		p.recordFailedSend(ctx, known)
	}
	if unsaved || err != nil {
		return false
	}
	// The record must go first, because a retry of the batch has the same message ids.
	if p.store.ledger.Commit(ctx, []journal.Change{{Key: partitionKey(keyUnsaved, p.id)}}) != nil {
		return false
	}
	p.freezeEnd(false)
	p.store.suspended.set(p, false)
	p.store.log.Info("the partition accepts writes again", p.named()...)
	return true
}

// restoreSuspensions checks the partitions that the previous gateway left suspended.
func (s *Store) restoreSuspensions(ctx context.Context) error {
	for _, t := range s.catalog.topics() {
		for _, p := range t.partitions {
			key := partitionKey(keyUnsaved, p.id)
			value, ok := s.ledger.Get(key)
			if !ok {
				continue
			}
			known := decodeFailedSend(value)
			from, unsaved, err := p.unsaved(ctx, known)
			if unsaved {
				p.suspend(from, known)
			} else if err == nil {
				err = s.ledger.Commit(ctx, []journal.Change{{Key: key}})
			}
			if err != nil {
				return fmt.Errorf("check partition %d of %s after a failed write: %w", p.index, p.at.Name, err)
			}
		}
	}
	return nil
}

// encodeFailedSend returns the message id (16 bytes) and the end offset (8, big-endian).
func encodeFailedSend(f driver.FailedSend) []byte {
	return binary.BigEndian.AppendUint64(f.Last[:], f.End)
}

// decodeFailedSend returns the zero value for bytes that it does not recognize.
func decodeFailedSend(b []byte) (f driver.FailedSend) {
	if len(b) == len(f.Last)+8 {
		f.End = binary.BigEndian.Uint64(b[copy(f.Last[:], b):])
	}
	return f
}
