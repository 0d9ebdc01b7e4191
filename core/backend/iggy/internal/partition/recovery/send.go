// Package recovery decides what a partition's log holds after a fault, and stores that decision: after
// a send of unknown outcome ([Sender]), a write that the server has failed to save ([Suspension]), and
// a loss of records ([Loss]). Any send can need that, so the normal one is here too.
//
// It reads the log through package stored, which also has the faults that concern only readers.
package recovery

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/batchcache"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/diskguard"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/loss"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// A request that gets one of these errors is not stored, and never will be.
var (
	// ErrResend asks for a new plan of the same batches.
	ErrResend = errors.New("send the batches again")
	// ErrResendEach means that the server may have rejected only one of the batches.
	ErrResendEach = errors.New("send each batch alone")
	// ErrDisplaced means that other messages took the positions of a conditional request. It asks for
	// a new plan too, but that may fail in the same way.
	ErrDisplaced = fmt.Errorf("%w: native Iggy clients keep writing to a topic in the batch format", backend.ErrUnavailable)
)

// Request is the messages of one send.
type Request struct {
	Runs []*driver.Run    // one for each batch
	Base message.Position // the expected position of the first message
	End  message.Position // the expected position after the last one
	// Conditional is true if the messages count only at these positions.
	Conditional bool
	// Foreign is true if another client has written since our messages were last read back.
	Foreign bool
	// Awaited reports whether a producer still waits for the first batch.
	Awaited func() bool
}

// Placement is where the messages of a request are in the log.
type Placement struct {
	Base message.Position // the position of the first message, or -1 if they are not stored
	End  message.Position // of the log
}

// endFrom returns the position after the messages, if the first is at base.
func (r *Request) endFrom(base message.Position) message.Position { return base + r.End - r.Base }

// messages decodes the request's messages, to compare them with the log.
func (r *Request) messages() (all []message.Message) {
	for _, run := range r.Runs {
		all = append(all, run.Messages()...)
	}
	return all
}

// Landmarks returns the first and the last message of a request that is stored from an offset on.
func (r *Request) Landmarks(base message.Position) (first, last logend.Landmark) {
	run := r.Runs[len(r.Runs)-1]
	return logend.Landmark{Position: base, ID: uuid.UUID(r.Runs[0].ID(0))},
		logend.Landmark{Position: r.endFrom(base) - 1, ID: uuid.UUID(run.ID(len(run.Entries) - 1))}
}

// scanFunc is Scanner.Scan or Scanner.ScanBackward.
type scanFunc func(ctx context.Context, from, to message.Position, visit func(*message.Message) bool) error

// find searches what was appended since the request was planned. It returns the offset of
// the request's first message, or -1.
func (r *Request) find(ctx context.Context, scan scanFunc, end message.Position) (message.Position, error) {
	index := make(map[message.ID]message.Position, r.End-r.Base)
	next := message.Position(0)
	for _, run := range r.Runs {
		for i := range run.Entries {
			index[run.ID(i)], next = next, next+1
		}
	}
	base := message.Position(-1)
	err := scan(ctx, min(r.Base, end), end, func(m *message.Message) bool {
		i, ours := index[m.Header.Id]
		if ours {
			base = message.PositionOf(m) - i
		}
		return !ours
	})
	return base, err
}

// SendBounds is what a Sender needs of a bounds.Tracker.
type SendBounds interface {
	Snapshot() bounds.Snapshot
	BeginPoll() logend.PollStart
	ConfirmEnd(message.Position)
	ObserveDurable(message.Position)
	EndSend() (wasSending bool)
	ForgetStart()
	FreezeEnd(frozen bool)
	Hold()
	Unhold()
}

// Deps are the parts of a partition that a Sender uses.
type Deps struct {
	Partition  *part.Identity
	Server     driver.Storage
	Bounds     SendBounds
	Hidden     *bounds.Hidden
	Stored     *stored.Log
	Scanner    *stored.Scanner
	Suspension *Suspension
	Gate       *Gate
	Cache      *batchcache.Partition
	// Fence makes sure that the partition has a fence of this term, or adds another one.
	Fence func(ctx context.Context, another bool) error
	// Stamps is true if messages carry their writer's epoch. Exclusive is true if nothing else can
	// append, not even a late write.
	Stamps, Exclusive bool
	Resent            *atomic.Int64 // counts batches
}

// Queue has the batches that wait behind a send.
type Queue interface {
	// Reject fails them, and all that arrive until Accept.
	Reject(cause error)
	Accept()
}

// State is the writer's view of the log.
type State interface {
	// Resync makes the writer read the log's end again, and Reset also its producers.
	Resync()
	Reset()
}

// Sender sends a partition's requests, and finds out what became of each. It belongs to the
// writer's goroutine. This file is the normal send; resolve.go handles every other outcome.
//
// Invariant: a batch is sent again only when the log shows that no earlier copy counts, or ever
// will. Until then the queue rejects all batches, so none overtakes it.
type Sender struct {
	Deps
	Method
	queue  Queue
	state  State
	sparse bool // driver.Capabilities.SparseOffsets
	// servesUnsaved is true for a server with driver.FailedWrites.
	servesUnsaved bool

	started bool // the log has been checked for unsaved messages
	// fenceDue is true if an unanswered send can still add messages that count.
	fenceDue bool
	// failed identifies the last unanswered send, if the server reported a failed write.
	failed driver.FailedSend
	// verified is the connection whose first message was read back, or 0.
	verified uint64
	denied   bool // it has been logged that the server denies writes
}

// Method is how requests are stored on one kind of server.
type Method interface {
	// Store sends a request and returns where its messages are. Its error is ErrResend,
	// ErrResendEach, or that of all batches.
	Store(ctx context.Context, r *Request) (Placement, error)
	// MustVerify reports whether the next request may have only one batch.
	MustVerify() bool
	// Misindexed returns why nobody could read what is written, or nil.
	Misindexed() error
	// CheckLastMessage makes sure that consumers can read the batches that count as duplicates.
	CheckLastMessage(ctx context.Context, last message.Position) error
}

// NewSender returns a Sender with the Method for its server.
func NewSender(deps Deps, caps driver.Capabilities, queue Queue, state State) *Sender {
	s := &Sender{Deps: deps, queue: queue, state: state, sparse: caps.SparseOffsets, servesUnsaved: caps.FailedWrites != nil}
	if s.Method = (trusting{s}); caps.TornWrites != nil {
		s.Method = &tornWrites{s: s, server: caps.TornWrites}
	}
	return s
}

// trusting is the Method for a server that can read whatever it has acknowledged.
type trusting struct{ s *Sender }

func (trusting) MustVerify() bool                                         { return false }
func (trusting) Misindexed() error                                        { return nil }
func (trusting) CheckLastMessage(context.Context, message.Position) error { return nil }

func (t trusting) Store(ctx context.Context, r *Request) (Placement, error) {
	return t.s.store(ctx, r, func() (driver.Receipt, error) {
		return t.s.Server.Send(ctx, t.s.Partition.At, t.s.Partition.Index, r.Runs...)
	})
}

// Store is that of the Method. It also returns ErrDisplaced.
func (s *Sender) Store(ctx context.Context, r *Request) (Placement, error) {
	at, err := s.Method.Store(ctx, r)
	if err != nil || !r.Conditional {
		return at, err
	}
	if at.Base != r.Base {
		s.Bounds.ConfirmEnd(at.End)
		s.Bounds.ObserveDurable(at.End)
		return at, ErrDisplaced
	}
	return Placement{r.Base, r.End}, nil // nobody has read what follows yet
}

// Prepare makes sure that no earlier send has left unsaved messages, or can still add messages
// that count.
func (s *Sender) Prepare(ctx context.Context) error {
	if s.Suspension.Guard.Rejects(s.Partition.ID) {
		return diskguard.ErrUnsaved
	}
	if !s.started {
		if err := s.checkSaved(ctx, driver.FailedSend{}); err != nil {
			return part.NotSent(err)
		}
		s.started = true
	}
	return part.NotSent(s.fence(ctx))
}

// fence makes sure that no earlier send can still add messages that count.
func (s *Sender) fence(ctx context.Context) error {
	err := s.Fence(ctx, s.fenceDue)
	s.fenceDue = s.fenceDue && err != nil
	return err
}

// store is Method.Store for a request that needs no verification.
func (s *Sender) store(ctx context.Context, r *Request, transmit func() (driver.Receipt, error)) (Placement, error) {
	before := s.Bounds.BeginPoll()
	receipt, err := s.send(r, r.Base, transmit)
	if err != nil {
		return s.afterError(ctx, r, err)
	}
	s.denied = false
	return s.locate(ctx, r, receipt, before)
}

// send calls transmit, unless the topic is being deleted or is gone. base is the lowest offset
// that the request can get.
//
// An unanswered send stays in flight until resolve has settled it, and the log end offset
// stays frozen until checkSaved.
func (s *Sender) send(r *Request, base message.Position, transmit func() (driver.Receipt, error)) (receipt driver.Receipt, err error) {
	if !s.Gate.beginSend() {
		return receipt, fmt.Errorf("%w: topic %s is being deleted", backend.ErrUnavailable, s.Partition.At.Name)
	}
	if err := s.Partition.NotServed(); err != nil { // the preparation took longer than the deletion or the release waited
		s.Gate.endSend()
		return receipt, err
	}
	s.Bounds.FreezeEnd(s.servesUnsaved)
	if s.Stamps {
		for _, run := range r.Runs {
			run.Stamp(s.Hidden.FenceList().Writer())
		}
	}
	receipt, err = transmit()
	if unanswered := driver.AsUnanswered(err); unanswered != nil {
		last := r.Runs[len(r.Runs)-1]
		s.fenceDue = s.Stamps
		s.failed = unanswered.FailedSend(last.ID(len(last.Entries)-1), uint64(r.endFrom(base)))
	} else {
		s.Bounds.FreezeEnd(false)
		s.Gate.endSend()
	}
	return receipt, err
}

// locate finds the offsets of an acknowledged send. It polls if the server does not return them.
func (s *Sender) locate(ctx context.Context, r *Request, receipt driver.Receipt, before logend.PollStart) (at Placement, err error) {
	base := message.Position(receipt.BaseOffset)
	if receipt.HasOffset && base >= r.Base {
		return Placement{base, r.endFrom(base)}, nil
	}
	expected := r.End
	if s.Exclusive && !receipt.HasOffset && !s.sparse {
		return Placement{r.Base, expected}, nil
	}
	err = s.resolve(ctx, nil, func() (err error) {
		// The log has shrunk. A poll would not show that if this send has filled it again.
		if receipt.HasOffset && base < before.Floor {
			err := s.Stored.Loss.Examine(ctx, loss.Reuse{Before: before, First: base, End: r.endFrom(base)})
			if err != nil && !errors.Is(err, stored.ErrTruncatedMeanwhile) {
				return err
			}
		}
		at.Base = r.Base
		if at.End, err = s.Stored.RefreshEnd(ctx); err == nil && (at.End > expected || r.Foreign || receipt.HasOffset || s.sparse) {
			// Another client has written too. If that write failed, ours cannot be read. Or the
			// server gave no offset because it took the send for a duplicate.
			at.Base, err = r.find(ctx, s.Scanner.ScanBackward, at.End)
		}
		return err
	})
	if err == nil && (at.Base < 0 || at.End < expected) {
		err = s.reportVanished()
	}
	return at, err
}
