// Package reclaim deletes the leading segments of a partition's log.
//
// A request to Iggy names only a number of segments. If it arrived late, after another deletion, it would delete
// segments that are still needed. But Iggy keeps the segments that a stored consumer offset has not passed. So before
// each deletion, the gateway stores such an offset, the "pin", just before the first message that has to stay.
//
// This package does the I/O. The rules and the invariants are in package logstart, with logstart.Pin.
package reclaim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logstart"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/format"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/recovery"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

const (
	// After a request, the log's start is checked up to deletionChecks times, deletionInterval apart. If it has not
	// moved by then, the deletion counts as blocked.
	deletionChecks   = 30
	deletionInterval = 100 * time.Millisecond
	// segmentsPerSecond is how fast the server deletes.
	segmentsPerSecond = 16
)

var (
	// ErrNativeMessages prevents the deletion of messages that the cleaner does not see, and so has not judged.
	ErrNativeMessages = errors.New("no segment is deleted, because native Iggy clients have written to a partition in the batch format")

	errLimited   = errors.New("no segment is deleted, because a native Iggy client has given the topic a retention limit in Iggy")
	errUnsettled = fmt.Errorf("%w: the partition's segments are changing", backend.ErrUnavailable)
)

// Bounds is what Segments need of a bounds.Tracker.
type Bounds interface {
	Snapshot() bounds.Snapshot
	VisibleAt(bounds.Snapshot) backend.Bounds
	NativeMessages() int64
}

// Segments deletes the segments of one partition. Only the cleaner's goroutine uses it.
type Segments struct {
	Partition *part.Identity
	Server    driver.Storage
	Caps      driver.Capabilities
	Bounds    Bounds
	Hidden    *bounds.Hidden
	IggyLog   *stored.Log
	Offsets   format.Locator
	Gate      *recovery.Gate
	// LastConnection is driver.Driver.LastConnection.
	LastConnection func() uint64
	Now            func() time.Time

	// confirmed is the pin that this leader has last stored on the server, or the zero value.
	confirmed confirmation
	// pinnedAt is where the log ended when this leader first stored a pin.
	pinnedAt message.Position
}

// confirmation is a pin that the server was known to have at one value of LastConnection. After a newer connection, the
// server may have restarted without it.
type confirmation struct {
	keep           message.Position
	lastConnection uint64
}

// Sample counts the sealed segments, which are all but the last, and returns the log's bounds at that time. After
// backend.ErrUnavailable, a later call may succeed.
func (s *Segments) Sample(ctx context.Context) (cleaner.Sample, error) {
	before, err := s.probe(ctx)
	if err != nil || before.End == 0 {
		return cleaner.Sample{}, err
	}
	details, err := s.Server.Topic(ctx, s.Partition.IggyTopic)
	if err != nil {
		return cleaner.Sample{}, s.IggyLog.PollError(err)
	}
	// Poll again, because the statistics can count a segment before they show its last offset. This also shows whether
	// segments were deleted meanwhile.
	after, err := s.probe(ctx)
	if err != nil {
		return cleaner.Sample{}, err
	}
	i := slices.IndexFunc(details.Partitions, func(d iggcon.PartitionContract) bool { return d.Id == s.Partition.Index })
	if i < 0 || after.Start != before.Start {
		return cleaner.Sample{}, errUnsettled
	}
	d := details.Partitions[i]
	if s.Caps.StaleReads && d.CurrentOffset+1 < d.MessagesCount+uint64(after.Start) { // that node still counts deleted segments
		return cleaner.Sample{}, errUnsettled
	}
	return cleaner.Sample{First: after.Start, End: after.End, Count: max(d.SegmentsCount, 1) - 1}, nil
}

// Delete deletes the segments of a sample, and waits until they are gone. The caller promises that no message before
// sample.End is needed for as long as valid returns true.
//
// Delete can be repeated with the same sample. If the log's start has moved since, sample.Count is out of date. Delete
// then uses a new count if nothing has been appended, and otherwise deletes nothing.
//
// A deletion cannot be undone, so Delete takes these steps, of which pin.go has those for the pin:
//
//  1. stillUnpinned: give up early if an earlier round is still waiting for a node of a cluster to get the pin.
//  2. raise: move the pin to sample.End, in the journal and then on the server.
//  3. replicas: ask each node of a cluster which pin it has.
//  4. Sample: count the segments again.
//  5. announce: in a cluster, check that the nodes' pins and any earlier request allow a request, and record the new
//     one in the journal.
//  6. send: request the deletion, and wait for its effect.
func (s *Segments) Delete(ctx context.Context, sample cleaner.Sample, valid func() bool) error {
	if sample.Count == 0 {
		return nil
	}
	if s.Bounds.NativeMessages() > 0 {
		return ErrNativeMessages
	}
	if err := s.stillUnpinned(ctx, sample.End); err != nil {
		return err
	}
	if now, err := s.probe(ctx); err != nil || now.End < sample.End {
		return cmp.Or(err, cleaner.ErrStale)
	}
	firstPin := !s.pin().Pinned || s.pinnedAt == 0 // the partition's first, or this leader's
	if err := s.raise(ctx, sample.End, valid); err != nil {
		return err
	}
	replicas, err := s.replicas(ctx, firstPin)
	if err != nil {
		return err
	}
	// Count after the pin is raised, because that may have let an earlier request take effect.
	now, err := s.Sample(ctx)
	if err != nil {
		return err
	}
	if now.End == sample.End {
		sample = now
	}
	count := min(sample.Count, now.Count)
	if now.First != sample.First || count == 0 {
		return nil
	}
	if s.limited() { // Iggy's own retention could delete segments first, and the count would then mean later ones
		return errLimited
	}
	if err := s.announce(ctx, now.First, replicas, valid); err != nil {
		return err
	}
	return s.send(ctx, now.First, count, valid)
}

// send requests the deletion of count segments from a log that starts at first, and waits for its effect.
//
// In a cluster, the journal's record of the request keeps further requests back (see announce). If the request was
// certainly not executed, send removes that record (Withdraw). If it was answered but has no effect, send marks the
// record as blocked (Block), so that later rounds report that reason.
func (s *Segments) send(ctx context.Context, first message.Position, count uint32, valid func() bool) error {
	exists := func() bool { return !s.Partition.Deleted() }
	sent := false
	err := s.request(ctx, valid, func() error {
		sent = true
		return s.Caps.Segments.DeleteSegments(ctx, s.Partition.IggyTopic, s.Partition.Index, count)
	})
	// A request that succeeded or merely got no response may take effect, and is waited for below.
	if err != nil && driver.AsUnanswered(err) == nil {
		// The server may have got the request, so its record stays. In all other cases it was refused or never sent.
		if sent && (ctx.Err() != nil || errors.Is(err, backend.ErrOutcomeUnknown)) {
			return err
		}
		return cmp.Or(s.changePin(ctx, exists, (*logstart.Pin).Withdraw), err)
	}
	switch awaitErr := s.await(ctx, first, count); {
	case awaitErr == nil:
		return nil
	case err == nil && errors.Is(awaitErr, cleaner.ErrBlocked):
		return cmp.Or(s.changePin(ctx, exists, (*logstart.Pin).Block), awaitErr)
	default:
		return cmp.Or(err, awaitErr) // a request that may not have arrived is not blocked
	}
}

// await waits until the log no longer starts at first, and then for as long as the server needs to delete count
// segments. It returns cleaner.ErrBlocked if the start does not move.
func (s *Segments) await(ctx context.Context, first message.Position, count uint32) error {
	for range deletionChecks {
		now, err := s.probe(ctx)
		if err != nil {
			return err
		}
		if now.Start != first {
			if err := backoff.Sleep(ctx, deletionInterval+time.Duration((count-1)/segmentsPerSecond)*time.Second); err != nil {
				return err
			}
			_, err := s.probe(ctx)
			return err
		}
		if err := backoff.Sleep(ctx, deletionInterval); err != nil {
			return err
		}
	}
	return cleaner.ErrBlocked
}

// limited reports whether Iggy itself deletes segments of the topic.
func (s *Segments) limited() bool {
	t := s.Partition.Topic()
	return t != nil && !catalog.Unlimited(t.Retention)
}

// probe polls the start and the end of the log in Iggy. It fails if either cannot be relied on for a deletion.
func (s *Segments) probe(ctx context.Context) (bounds.Extent, error) {
	_, firstStored, err := s.IggyLog.PollFirstStored(ctx)
	if err == nil {
		err = s.Offsets.Refresh(ctx)
	}
	state := s.Bounds.Snapshot()
	switch hole, unreadable := s.Hidden.Holes.At(state.Start); {
	case err != nil:
	case unreadable:
		err = s.IggyLog.HoleError(hole)
	case state.Frozen || state.Fencing || state.Refusal != nil:
		err = errUnsettled
	}
	return bounds.Extent{Start: min(firstStored, state.Start), End: state.End}, err
}

// request calls send if the gateway still holds its lease, the partition is served, and valid returns true. A request
// names its topic, so request holds the lock that keeps the topic from being deleted and recreated meanwhile.
func (s *Segments) request(ctx context.Context, valid func() bool, send func() error) error {
	if err := s.Partition.Journal.Current(ctx); err != nil {
		return err
	}
	if err := s.Gate.AttemptLock.Lock(ctx); err != nil {
		return err
	}
	defer s.Gate.AttemptLock.Unlock()
	if err := s.Partition.CheckServed(); err != nil {
		return err
	}
	if !valid() {
		return cleaner.ErrStale
	}
	return send()
}
