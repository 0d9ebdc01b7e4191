package partition

import (
	"context"
	"encoding/binary"
	"fmt"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/diskguard"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/tasks"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
)

// A server with driver.FailedWrites serves the messages of a failed send from memory, and
// damages whatever is sent to that partition next. Such a partition is suspended: it
// rejects writes, and readers do not see the unsaved messages. It resumes when the server
// has dropped them, which takes a restart of the server.

// unsavedResult returns the error of the send that left the unsaved messages.
func unsavedResult(unanswered *driver.Unanswered) error {
	if unanswered.Write == driver.NothingWritten {
		return diskguard.ErrUnsaved
	}
	return fmt.Errorf("%w: %w", backend.ErrOutcomeUnknown, diskguard.ErrUnsaved)
}

// freezeEnd sets whether polls may advance the log end offset. They must not from the start
// of a send until it is known that the server saved it. Consumers would get records that
// can still disappear, and their disappearance would count as a loss.
func (p *Partition) freezeEnd(frozen bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.frozen = frozen
}

// checkSaved suspends the partition and returns diskguard.ErrUnsaved if its log ends with
// unsaved messages.
func (w *writer) checkSaved(ctx context.Context, known driver.FailedSend) error {
	from, unsaved, err := w.p.findUnsaved(ctx, known)
	switch {
	case err != nil && driver.Code(err) == 0:
		return err
	case !unsaved: // the caller's next poll reports an error of the server
		w.p.freezeEnd(false)
		return nil
	}
	w.reset()
	w.verified = 0
	w.p.recordFailedSend(ctx, known)
	w.p.suspend(from, known)
	return diskguard.ErrUnsaved
}

func (p *Partition) findUnsaved(ctx context.Context, known driver.FailedSend) (from int64, unsaved bool, err error) {
	if p.env.caps.FailedWrites == nil {
		return 0, false, nil
	}
	first, unsaved, err := p.env.caps.FailedWrites.Unsaved(ctx, p.at, p.index, known)
	return int64(first), unsaved, err
}

// recordFailedSend lets the next gateway recognize the send. After an error, tryResume calls
// it again. If the journal has failed too, the next gateway waits for the server's restart
// anyway.
func (p *Partition) recordFailedSend(ctx context.Context, known driver.FailedSend) {
	key := p.key(metastore.KeyFailedSend)
	if _, ok := p.env.Meta.Get(key); !ok {
		_ = p.env.Meta.CommitInTime(ctx, journal.Change{Key: key, Value: encodeFailedSend(known)})
	}
}

// suspend rejects writes to the partition, and hides the offsets starting at from, until
// the server has dropped the unsaved messages.
func (p *Partition) suspend(from int64, known driver.FailedSend) {
	p.env.Log.Error("the Iggy server failed to write a partition to its disk; the partition rejects writes until you free disk space and restart the Iggy server",
		p.fields(zap.Int64("offset", from))...)
	p.mu.Lock()
	p.frozen = false
	p.advance(from)
	p.frozen = true
	p.mu.Unlock()
	p.env.Guard.Suspend(p.id)
	if p.deleted() { // remove may have run before Suspend
		p.env.Guard.Resume(p.id)
	}
	p.env.Tasks.Go(func(ctx context.Context) {
		tasks.Every(ctx, diskguard.CheckInterval, func() bool { return !p.deleted() && !p.tryResume(ctx, known) })
	})
}

// tryResume ends the suspension if the unsaved messages are gone.
func (p *Partition) tryResume(ctx context.Context, known driver.FailedSend) bool {
	_, unsaved, err := p.findUnsaved(ctx, known)
	if unsaved {
		p.recordFailedSend(ctx, known)
	}
	if unsaved || err != nil {
		return false
	}
	// The key must go first, because a retry of the batch has the same message ids.
	if p.env.Meta.Set(ctx, p.key(metastore.KeyFailedSend), nil) != nil {
		return false
	}
	p.freezeEnd(false)
	p.env.Guard.Resume(p.id)
	p.env.Log.Info("the partition accepts writes again", p.fields()...)
	return true
}

// RestoreSuspensions checks the partitions that the previous gateway left suspended. It can
// be repeated after an error.
func (l *Logs) RestoreSuspensions(ctx context.Context) error {
	for p := range l.all() {
		key := p.key(metastore.KeyFailedSend)
		value, ok := l.env.Meta.Get(key)
		if !ok || l.env.Guard.Suspended(p.id) {
			continue
		}
		known := decodeFailedSend(value)
		from, unsaved, err := p.findUnsaved(ctx, known)
		if unsaved {
			p.suspend(from, known)
		} else if err == nil {
			err = l.env.Meta.Set(ctx, key, nil)
		}
		if err != nil {
			return fmt.Errorf("check partition %d of %s after a failed write: %w", p.index, p.at.Name, err)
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
