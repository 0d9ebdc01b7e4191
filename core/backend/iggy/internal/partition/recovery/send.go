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
	// ErrDisplaced means that a native client's messages took the positions of a request in the batch format.
	// The writer may plan the batches again, but the next send can be displaced too.
	ErrDisplaced = fmt.Errorf("%w: native Iggy clients keep writing to a topic in the batch format", backend.ErrUnavailable)
)

// Request is the messages of one send.
type Request struct {
	Runs         []*driver.Run // one for each batch
	PlannedFirst message.Position
	PlannedEnd   message.Position // the position after the last message
	// BatchFormat is true if the messages count only at their planned positions.
	BatchFormat bool
	// NativeClientWrote is true if a native client has written since the writer last found its own messages at the
	// log's end.
	NativeClientWrote bool
	// ProducerWaits reports whether a producer still waits for the first batch.
	ProducerWaits func() bool
}

// Placement is where the messages of a request are in the log.
type Placement struct {
	First  message.Position // the position of the first message, or -1 if they are not stored
	LogEnd message.Position
}

// endFrom returns the position after the messages, if the first is at start.
func (r *Request) endFrom(start message.Position) message.Position {
	return start + r.PlannedEnd - r.PlannedFirst
}

// messages decodes the request's messages, to compare them with the log.
func (r *Request) messages() (all []message.Message) {
	for _, run := range r.Runs {
		all = append(all, run.Messages()...)
	}
	return all
}

// Landmarks returns the position and ID of the first and the last message of a request that is stored at start.
func (r *Request) Landmarks(start message.Position) (first, last logend.Landmark) {
	first = logend.Landmark{Position: start, ID: uuid.UUID(r.Runs[0].ID(0))}
	last = logend.Landmark{Position: r.endFrom(start) - 1, ID: uuid.UUID(r.lastID())}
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
	index := make(map[message.ID]message.Position, r.PlannedEnd-r.PlannedFirst)
	next := message.Position(0)
	for _, run := range r.Runs {
		for i := range run.Entries {
			index[run.ID(i)] = next
			next++
		}
	}
	start := message.Position(-1)
	err := scan(ctx, min(r.PlannedFirst, end), end, func(m *message.Message) bool {
		i, ours := index[m.Header.Id]
		if ours {
			start = message.PositionOf(m) - i
		}
		return !ours
	})
	return start, err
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
	HideNewMessages()
	ShowNewMessages()
}

// Deps are the parts of a partition that a Sender uses.
type Deps struct {
	Partition  *part.Identity
	Server     driver.Storage
	Bounds     SendBounds
	Hidden     *bounds.Hidden // what readers skip, such as fenced and discarded messages
	IggyLog    *stored.Log
	Scanner    *stored.Scanner
	Suspension *Suspension
	Gate       *Gate // keeps sends apart from a deletion of the topic
	Cache      *batchcache.Partition
	// EnsureFence makes sure that this gateway has stored a fence for the partition, so that no late send of an earlier
	// gateway counts. With the flag another, it stores a new fence even if it has one, against its own unanswered send.
	EnsureFence func(ctx context.Context, another bool) error
	// StampsEpoch is true if each message carries the epoch of the latest fence. Readers skip a message that lies after
	// a fence, but has an older epoch. So without stamps, a fence cannot stop a late send of this gateway.
	StampsEpoch bool
	// SoleAppender is true if nothing else can append, not even a late write.
	SoleAppender bool
	// TornResendCount counts the batches that were sent again because their first copy was torn.
	TornResendCount *atomic.Int64
}

// Queue is the writer's queue of the batches that wait for the next send.
type Queue interface {
	// Reject fails the queued batches, and all that arrive until Accept is called.
	Reject(cause error)
	Accept()
}

// WriterState is what the writer remembers of the log. The Sender invalidates it when a fault may have made it wrong.
type WriterState interface {
	// ForgetEnd makes the writer read the log's end again before its next send. ForgetEndAndProducers also makes it
	// rebuild the sequence numbers of its producers from the log.
	ForgetEnd()
	ForgetEndAndProducers()
}

// Sender sends a partition's requests, and finds out what became of each. Only the writer's goroutine uses it.
//
// Invariant: a batch is sent again only when the log shows that no earlier copy counts, or ever will. Until then the
// queue rejects all batches, so that none overtakes it.
type Sender struct {
	Deps
	Method
	queue            Queue
	writerState      WriterState
	maySkipPositions bool // as some servers do after a crash
	// servesUnsaved is true if the server can return messages that it has failed to write; see unsaved.go.
	servesUnsaved bool
	// checkedForUnsaved is true once Prepare has checked that no earlier gateway has left unsaved messages in the log.
	checkedForUnsaved bool
	// fenceDue is true if a new fence must be stored, as when an unanswered send can still add messages that count.
	fenceDue bool
	// failedSend identifies the last unanswered send, if the server reported a failed write.
	failedSend driver.FailedSend
	// verifiedConnection is the number of the connection on which a send was read back successfully, or 0; see
	// verify.go.
	verifiedConnection uint64
	denialLogged       bool // the server denies writes, and that has been logged
}

// Method is the part of sending that depends on the server. It is verifyingMethod (verify.go) for a server that can
// acknowledge torn messages, and trustingMethod for any other.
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
func NewSender(deps Deps, caps driver.Capabilities, queue Queue, state WriterState) *Sender {
	s := &Sender{
		Deps: deps, queue: queue, writerState: state,
		maySkipPositions: caps.SparseOffsets, servesUnsaved: caps.FailedWrites != nil,
	}
	s.Method = trustingMethod{s}
	if caps.TornWrites != nil {
		s.Method = &verifyingMethod{sender: s, server: caps.TornWrites}
	}
	return s
}

// trustingMethod is the Method for a server that can read whatever it has acknowledged.
type trustingMethod struct{ sender *Sender }

func (trustingMethod) MustVerify() bool                                         { return false }
func (trustingMethod) Misindexed() error                                        { return nil }
func (trustingMethod) CheckLastMessage(context.Context, message.Position) error { return nil }

func (t trustingMethod) Store(ctx context.Context, r *Request) (Placement, error) {
	return t.sender.storeUnverified(ctx, r, func() (driver.Receipt, error) {
		return t.sender.Server.Send(ctx, t.sender.Partition.IggyTopic, t.sender.Partition.Index, r.Runs...)
	})
}

// Store is like Method.Store, but returns ErrDisplaced if a request in the batch format is not where it was planned.
func (s *Sender) Store(ctx context.Context, r *Request) (Placement, error) {
	at, err := s.Method.Store(ctx, r)
	if err != nil || !r.BatchFormat {
		return at, err
	}
	if at.First != r.PlannedFirst {
		// The messages do not count, but the log has grown by them, and the next plan must begin after them.
		s.Bounds.ConfirmEnd(at.LogEnd)
		s.Bounds.ObserveDurable(at.LogEnd)
		return at, ErrDisplaced
	}
	// The log may be longer than r.PlannedEnd, but the offsets of further messages are unknown until they are read.
	return Placement{r.PlannedFirst, r.PlannedEnd}, nil
}

// Prepare is called before the writer plans a send. It makes sure that no earlier send has left unsaved messages, or
// can still add messages that count.
func (s *Sender) Prepare(ctx context.Context) error {
	if s.Suspension.DiskGuard.Rejects(s.Partition.ID) { // writes are stopped after one that the server failed to save
		return diskguard.ErrUnsaved
	}
	if !s.checkedForUnsaved {
		if err := s.checkSaved(ctx, driver.FailedSend{}); err != nil { // no particular send is suspected
			return part.TranslateUnsent(err)
		}
		s.checkedForUnsaved = true
	}
	return part.TranslateUnsent(s.ensureFence(ctx))
}

// ensureFence makes sure that no earlier send can still add messages that count.
func (s *Sender) ensureFence(ctx context.Context) error {
	err := s.EnsureFence(ctx, s.fenceDue)
	if err == nil {
		s.fenceDue = false
	}
	return err
}

// storeUnverified sends a request that need not be read back, and returns where it is. transmit makes the actual call
// to the server, which differs between the Methods.
func (s *Sender) storeUnverified(ctx context.Context, r *Request, transmit func() (driver.Receipt, error)) (Placement, error) {
	before := s.Bounds.BeginPoll() // what is known of the log now, to compare with the receipt
	receipt, err := s.sendOnce(r, r.PlannedFirst, transmit)
	if err != nil {
		return s.handleSendError(ctx, r, err)
	}
	s.denialLogged = false
	return s.locate(ctx, r, receipt, before)
}

// sendOnce calls transmit once, unless the topic is being deleted or is gone. start is the lowest position that the
// request can get.
//
// If the server can return unsaved messages, the log end offset is frozen during the send, so that readers do not see
// them. An unanswered send leaves two things for retryUntilResolved (resolve.go) to finish. The end stays frozen until
// the log is known to have no unsaved messages, and the gate holds deletions back until the send is settled.
func (s *Sender) sendOnce(r *Request, start message.Position, transmit func() (driver.Receipt, error)) (receipt driver.Receipt, err error) {
	if !s.Gate.beginSend() {
		return receipt, fmt.Errorf("%w: topic %s is being deleted", backend.ErrUnavailable, s.Partition.IggyTopic.Name)
	}
	// A deletion or a move of the partition waits only so long for the writer, and may have finished by now.
	if err := s.Partition.CheckServed(); err != nil {
		s.Gate.endSend()
		return receipt, err
	}
	s.Bounds.FreezeEnd(s.servesUnsaved)
	if s.StampsEpoch {
		for _, run := range r.Runs {
			run.Stamp(s.Hidden.FenceList().LatestWriter()) // the epoch of the latest fence
		}
	}
	receipt, err = transmit()
	if unanswered := driver.AsUnanswered(err); unanswered != nil {
		// The send may still arrive, so retryUntilResolved has to store a fence against it. That works only with stamps.
		s.fenceDue = s.StampsEpoch
		s.failedSend = unanswered.FailedSend(r.lastID(), uint64(r.endFrom(start)))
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
	start := message.Position(receipt.BaseOffset)
	if receipt.HasOffset && start >= r.PlannedFirst {
		return Placement{start, r.endFrom(start)}, nil
	}
	if s.SoleAppender && !receipt.HasOffset && !s.maySkipPositions {
		return Placement{r.PlannedFirst, r.PlannedEnd}, nil
	}
	var at Placement
	err := s.retryUntilResolved(ctx, nil, func() (err error) {
		at, err = s.findAcknowledged(ctx, r, receipt, before)
		return err
	})
	if err != nil {
		return at, err
	}
	if at.First < 0 || at.LogEnd < r.PlannedEnd { // the messages are not there, or the log is too short to hold them
		return at, s.reportVanished()
	}
	return at, nil
}

// findAcknowledged makes one try to find an acknowledged send in the log.
func (s *Sender) findAcknowledged(ctx context.Context, r *Request, receipt driver.Receipt, before logend.PollStart) (Placement, error) {
	start := message.Position(receipt.BaseOffset)
	if receipt.HasOffset && start < before.Floor {
		// The server has reused a position, so the log has lost records. That is reported here, because a poll would
		// not show it if this send has filled the log again. ErrTruncatedMeanwhile means that the loss is handled
		// already.
		err := s.IggyLog.Loss.Examine(ctx, loss.ReusedPosition{BeforeRequest: before, First: start, End: r.endFrom(start)})
		if err != nil && !errors.Is(err, stored.ErrTruncatedMeanwhile) {
			return Placement{}, err
		}
	}
	end, err := s.IggyLog.RefreshEnd(ctx)
	if err != nil {
		return Placement{}, err
	}
	// The send is where it was planned, except in three cases, in which the log has to be searched. The first is that a
	// native client has written too. Its messages may precede ours or, if its write has failed, make ours unreadable.
	othersWrote := end > r.PlannedEnd || r.NativeClientWrote
	// The second is a receipt with a position, because locate passes one on only if it is lower than planned. The third
	// is a server that may skip positions.
	if !othersWrote && !receipt.HasOffset && !s.maySkipPositions {
		return Placement{r.PlannedFirst, end}, nil
	}
	found, err := r.find(ctx, s.Scanner.ScanBackward, end)
	return Placement{found, end}, err
}
