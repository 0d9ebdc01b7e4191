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

// This file is the normal path of a send. Package writer plans a Request, and calls Sender.Prepare and Sender.Store.
// Store sends the messages, and returns the position that they got, which is later than planned if a native client
// wrote first. If the receipt lacks that position, locate finds it out. resolve.go handles every other outcome.

// A request that gets one of these errors is not stored, and never will be.
var (
	// ErrResend tells the writer to plan and send the same batches again.
	ErrResend = errors.New("send the batches again")
	// ErrResendEach tells the writer to send each batch alone, because the server may have rejected only one of them.
	ErrResendEach = errors.New("send each batch alone")
	// ErrDisplaced means that a native client's messages took the positions of a conditional request.
	// The writer may plan the batches again, but the next send can be displaced too.
	ErrDisplaced = fmt.Errorf("%w: native Iggy clients keep writing to a topic in the batch format", backend.ErrUnavailable)
)

// Request is the messages of one send.
type Request struct {
	Runs []*driver.Run    // one for each batch
	Base message.Position // the expected position of the first message
	End  message.Position // the expected position after the last one
	// Conditional is true if the messages count only at these positions.
	Conditional bool
	// Foreign is true if a native client has written since the writer last found its own messages at the log's end.
	Foreign bool
	// Awaited reports whether a producer still waits for the first batch.
	Awaited func() bool
}

// Placement is where the messages of a request are in the log.
type Placement struct {
	Base message.Position // the position of the first message, or -1 if they are not stored
	End  message.Position // the end of the log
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

// Landmarks returns the position and ID of the first and the last message of a request that is stored at base.
func (r *Request) Landmarks(base message.Position) (first, last logend.Landmark) {
	first = logend.Landmark{Position: base, ID: uuid.UUID(r.Runs[0].ID(0))}
	last = logend.Landmark{Position: r.endFrom(base) - 1, ID: uuid.UUID(r.lastID())}
	return first, last
}

// lastID returns the ID of the request's last message.
func (r *Request) lastID() message.ID {
	run := r.Runs[len(r.Runs)-1]
	return run.ID(len(run.Entries) - 1)
}

// scanFunc is Scanner.Scan or Scanner.ScanBackward.
type scanFunc func(ctx context.Context, from, to message.Position, visit func(*message.Message) bool) error

// find scans the messages that were appended since the request was planned, until it meets one of the request's IDs.
// From that message's place in the request, it computes and returns the position of the request's first message. It
// returns -1 if it meets none.
func (r *Request) find(ctx context.Context, scan scanFunc, end message.Position) (message.Position, error) {
	index := make(map[message.ID]message.Position, r.End-r.Base)
	next := message.Position(0)
	for _, run := range r.Runs {
		for i := range run.Entries {
			index[run.ID(i)] = next
			next++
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
	Hidden     *bounds.Hidden // what readers skip, such as fenced and discarded messages
	Stored     *stored.Log
	Scanner    *stored.Scanner
	Suspension *Suspension
	Gate       *Gate // keeps sends apart from a deletion of the topic
	Cache      *batchcache.Partition
	// Fence makes sure that this gateway has stored a fence for the partition, so that no late send of an earlier
	// gateway counts. With the flag another, it stores a new fence even if it has one, against its own unanswered send.
	Fence func(ctx context.Context, another bool) error
	// Stamps is true if each message carries the epoch of the latest fence. Readers skip a message that lies after a
	// fence, but has an older epoch. So without stamps, a fence cannot stop a late send of this gateway.
	Stamps bool
	// Exclusive is true if nothing else can append, not even a late write.
	Exclusive bool
	// Resent counts the batches that were sent again because their first copy was torn.
	Resent *atomic.Int64
}

// Queue is the writer's queue of the batches that wait for the next send.
type Queue interface {
	// Reject fails the queued batches, and all that arrive until Accept is called.
	Reject(cause error)
	Accept()
}

// State is what the writer remembers of the log. The Sender invalidates it when a fault may have made it wrong.
type State interface {
	// Resync makes the writer read the log's end again before its next send. Reset also makes it rebuild the sequence
	// numbers of its producers from the log.
	Resync()
	Reset()
}

// Sender sends a partition's requests, and finds out what became of each. Only the writer's goroutine uses it.
//
// Invariant: a batch is sent again only when the log shows that no earlier copy counts, or ever will. Until then the
// queue rejects all batches, so that none overtakes it.
type Sender struct {
	Deps
	Method
	queue  Queue
	state  State
	sparse bool // the server may skip positions, as after a crash
	// servesUnsaved is true if the server can return messages that it has failed to write; see unsaved.go.
	servesUnsaved bool
	// started is true once Prepare has checked that no earlier gateway has left unsaved messages in the log.
	started bool
	// fenceDue is true if a new fence must be stored, as when an unanswered send can still add messages that count.
	fenceDue bool
	// failed identifies the last unanswered send, if the server reported a failed write.
	failed driver.FailedSend
	// verified is the number of the connection on which a send was read back successfully, or 0; see verify.go.
	verified uint64
	denied   bool // the server denies writes, and that has been logged
}

// Method is the part of sending that depends on the server. It is tornWrites (verify.go) for a server that can
// acknowledge torn messages, and trusting for any other.
type Method interface {
	// Store sends a request and returns where its messages are. Any error but ErrResend and ErrResendEach is the result
	// for all batches of the request.
	Store(ctx context.Context, r *Request) (Placement, error)
	// MustVerify reports whether the next request will be read back, and so may have only one batch.
	MustVerify() bool
	// Misindexed returns an error if the partition is misindexed, so that nobody could read new messages.
	Misindexed() error
	// CheckLastMessage returns an error if the server cannot find the log's last message. The writer
	// would otherwise acknowledge a retry as the duplicate of a batch that no consumer can read.
	CheckLastMessage(ctx context.Context, last message.Position) error
}

// NewSender returns a Sender with the Method for its server.
func NewSender(deps Deps, caps driver.Capabilities, queue Queue, state State) *Sender {
	s := &Sender{Deps: deps, queue: queue, state: state, sparse: caps.SparseOffsets, servesUnsaved: caps.FailedWrites != nil}
	s.Method = trusting{s}
	if caps.TornWrites != nil {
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

// Store is like Method.Store, but returns ErrDisplaced if a conditional request is not where it was planned.
func (s *Sender) Store(ctx context.Context, r *Request) (Placement, error) {
	at, err := s.Method.Store(ctx, r)
	if err != nil || !r.Conditional {
		return at, err
	}
	if at.Base != r.Base {
		// The messages do not count, but the log has grown by them, and the next plan must begin after them.
		s.Bounds.ConfirmEnd(at.End)
		s.Bounds.ObserveDurable(at.End)
		return at, ErrDisplaced
	}
	// The log may be longer than r.End, but the offsets of further messages are unknown until they are read.
	return Placement{r.Base, r.End}, nil
}

// Prepare is called before the writer plans a send. It makes sure that no earlier send has left unsaved messages, or
// can still add messages that count.
func (s *Sender) Prepare(ctx context.Context) error {
	if s.Suspension.Guard.Rejects(s.Partition.ID) { // writes are stopped after one that the server failed to save
		return diskguard.ErrUnsaved
	}
	if !s.started {
		if err := s.checkSaved(ctx, driver.FailedSend{}); err != nil { // no particular send is suspected
			return part.NotSent(err)
		}
		s.started = true
	}
	return part.NotSent(s.fence(ctx))
}

// fence makes sure that no earlier send can still add messages that count.
func (s *Sender) fence(ctx context.Context) error {
	err := s.Fence(ctx, s.fenceDue)
	if err == nil {
		s.fenceDue = false
	}
	return err
}

// store sends a request that need not be read back, and returns where it is. transmit makes the actual call to the
// server, which differs between the Methods.
func (s *Sender) store(ctx context.Context, r *Request, transmit func() (driver.Receipt, error)) (Placement, error) {
	before := s.Bounds.BeginPoll() // what is known of the log now, to compare with the receipt
	receipt, err := s.send(r, r.Base, transmit)
	if err != nil {
		return s.afterError(ctx, r, err)
	}
	s.denied = false
	return s.locate(ctx, r, receipt, before)
}

// send calls transmit once, unless the topic is being deleted or is gone. base is the lowest position that the request
// can get.
//
// If the server can return unsaved messages, the log end offset is frozen during the send, so that readers do not see
// them. An unanswered send leaves two things for resolve (resolve.go) to finish. The end stays frozen until the log is
// known to have no unsaved messages, and the gate holds deletions back until the send is settled.
func (s *Sender) send(r *Request, base message.Position, transmit func() (driver.Receipt, error)) (receipt driver.Receipt, err error) {
	if !s.Gate.beginSend() {
		return receipt, fmt.Errorf("%w: topic %s is being deleted", backend.ErrUnavailable, s.Partition.At.Name)
	}
	// A deletion or a move of the partition waits only so long for the writer, and may have finished by now.
	if err := s.Partition.NotServed(); err != nil {
		s.Gate.endSend()
		return receipt, err
	}
	s.Bounds.FreezeEnd(s.servesUnsaved)
	if s.Stamps {
		for _, run := range r.Runs {
			run.Stamp(s.Hidden.FenceList().Writer()) // the epoch of the latest fence
		}
	}
	receipt, err = transmit()
	if unanswered := driver.AsUnanswered(err); unanswered != nil {
		// The send may still arrive, so resolve has to store a fence against it. That works only with stamps.
		s.fenceDue = s.Stamps
		s.failed = unanswered.FailedSend(r.lastID(), uint64(r.endFrom(base)))
	} else {
		s.Bounds.FreezeEnd(false)
		s.Gate.endSend()
	}
	return receipt, err
}

// locate returns where an acknowledged send is in the log. The argument before is what was known of the log before the
// send.
//
// A position in the receipt is trusted, unless it is lower than planned. If the receipt has none, the planned position
// is right, provided that nobody else can append and that the server skips no positions. In all other cases locate
// polls.
func (s *Sender) locate(ctx context.Context, r *Request, receipt driver.Receipt, before logend.PollStart) (Placement, error) {
	base := message.Position(receipt.BaseOffset)
	if receipt.HasOffset && base >= r.Base {
		return Placement{base, r.endFrom(base)}, nil
	}
	if s.Exclusive && !receipt.HasOffset && !s.sparse {
		return Placement{r.Base, r.End}, nil
	}
	var at Placement
	err := s.resolve(ctx, nil, func() (err error) {
		at, err = s.findAcknowledged(ctx, r, receipt, before)
		return err
	})
	if err != nil {
		return at, err
	}
	if at.Base < 0 || at.End < r.End { // the messages are not there, or the log is too short to hold them
		return at, s.reportVanished()
	}
	return at, nil
}

// findAcknowledged makes one try to find an acknowledged send in the log.
func (s *Sender) findAcknowledged(ctx context.Context, r *Request, receipt driver.Receipt, before logend.PollStart) (Placement, error) {
	base := message.Position(receipt.BaseOffset)
	if receipt.HasOffset && base < before.Floor {
		// The server has reused a position, so the log has lost records. That is reported here, because a poll would
		// not show it if this send has filled the log again. ErrTruncatedMeanwhile means that the loss is handled
		// already.
		err := s.Stored.Loss.Examine(ctx, loss.Reuse{Before: before, First: base, End: r.endFrom(base)})
		if err != nil && !errors.Is(err, stored.ErrTruncatedMeanwhile) {
			return Placement{}, err
		}
	}
	end, err := s.Stored.RefreshEnd(ctx)
	if err != nil {
		return Placement{}, err
	}
	// The send is where it was planned, except in three cases, in which the log has to be searched. The first is that a
	// native client has written too. Its messages may precede ours or, if its write has failed, make ours unreadable.
	othersWrote := end > r.End || r.Foreign
	// The second is a receipt with a position, because locate passes one on only if it is lower than planned. The third
	// is a server that may skip positions (sparse).
	if !othersWrote && !receipt.HasOffset && !s.sparse {
		return Placement{r.Base, end}, nil
	}
	found, err := r.find(ctx, s.Scanner.ScanBackward, end)
	return Placement{found, end}, err
}
