// Package reclaim deletes a partition's leading segments, so that no late request can delete more.
// It does the I/O for logstart.Pin, whose package has the rules and the invariants.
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
	// A deletion that has not begun after so many checks, so far apart, is blocked.
	deletionChecks   = 30
	deletionInterval = 100 * time.Millisecond
	// segmentsPerSecond is how fast the server deletes.
	segmentsPerSecond = 16
)

var (
	// ErrNativeMessages keeps the messages that the cleaner does not see.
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

// Segments are those of one partition. Only the cleaner's goroutine uses them.
type Segments struct {
	Partition *part.Identity
	Server    driver.Storage
	Caps      driver.Capabilities
	Bounds    Bounds
	Hidden    *bounds.Hidden
	IggyLog   *stored.Log
	Offsets   format.Locator
	Gate      *recovery.Gate
	// Generation is driver.Driver.Generation.
	Generation func() uint64
	Now        func() time.Time

	confirmed confirmation
	// pinnedAt is where the log ended when this leader first stored a pin.
	pinnedAt message.Position
}

// confirmation is a pin that the server was known to have. It may have restarted in any later generation.
type confirmation struct {
	keep       message.Position
	generation uint64
}

// Sample describes the sealed segments. After backend.ErrUnavailable, a later call may succeed.
func (s *Segments) Sample(ctx context.Context) (cleaner.Sample, error) {
	before, err := s.probe(ctx)
	if err != nil || before.End == 0 {
		return cleaner.Sample{}, err
	}
	details, err := s.Server.Topic(ctx, s.Partition.IggyTopic)
	if err != nil {
		return cleaner.Sample{}, s.IggyLog.PollError(err)
	}
	after, err := s.probe(ctx) // the statistics can count a segment before they show its last offset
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

// Delete deletes the segments of a sample, and waits for that. No message before its end may be
// needed while valid returns true. It can be repeated: once the log begins elsewhere, it deletes only if
// nothing has been appended.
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
	firstPin := !s.pin().Pinned
	if err := s.raise(ctx, sample.End, valid); err != nil {
		return err
	}
	replicas, err := s.replicas(ctx, firstPin)
	if err != nil {
		return err
	}
	now, err := s.Sample(ctx) // after the pin, which may have released an earlier request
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
	if s.limited() { // Iggy's cleaner could change what the count means
		return errLimited
	}
	if err := s.announce(ctx, now.First, replicas, valid); err != nil {
		return err
	}
	return s.send(ctx, now.First, count, valid)
}

// send requests a deletion, waits for its effect, and records what else has become of it.
func (s *Segments) send(ctx context.Context, first message.Position, count uint32, valid func() bool) error {
	exists := func() bool { return !s.Partition.Deleted() }
	sent := false
	err := s.request(ctx, valid, func() error {
		sent = true
		return s.Caps.Segments.DeleteSegments(ctx, s.Partition.IggyTopic, s.Partition.Index, count)
	})
	if err != nil && driver.AsUnanswered(err) == nil {
		if sent && (ctx.Err() != nil || errors.Is(err, backend.ErrOutcomeUnknown)) {
			return err
		}
		return cmp.Or(s.changePin(ctx, exists, (*logstart.Pin).Withdraw), err)
	}
	switch waiting := s.await(ctx, first, count); {
	case waiting == nil:
		return nil
	case err == nil && errors.Is(waiting, cleaner.ErrBlocked):
		return cmp.Or(s.changePin(ctx, exists, (*logstart.Pin).Block), waiting)
	default:
		return cmp.Or(err, waiting) // a request that may not have arrived is not blocked
	}
}

// await returns when the server has had the time to delete some segments, from a first position on.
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

// probe returns the bounds in Iggy, if the server has just shown both.
func (s *Segments) probe(ctx context.Context) (bounds.Extent, error) {
	_, err := s.IggyLog.PollStartAndEnd(ctx)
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
	return bounds.Extent{Start: state.Start, End: state.End}, err
}

// request sends one that names the topic, which must not be recreated meanwhile.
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
