package fence

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// Lease is a gateway's right to write: the journal's lease, or a member's.
type Lease interface {
	// Current returns nil if no other gateway had taken over at some moment of the call.
	Current(context.Context) error
}

// Unfenced is the Lease of a writer that puts no epoch in its messages. No fence hides those, so there is nothing to
// check.
type Unfenced struct{}

// Current implements Lease.
func (Unfenced) Current(context.Context) error { return nil }

// Tenure is a gateway's right to lead one partition. Unlike a plain Lease, it can also end by a handover, in which the
// gateway releases the partition to another one.
type Tenure interface {
	Lease
	// During runs call. A handover cancels the call's context, and waits for it to return before it releases the
	// partition.
	During(ctx context.Context, call func(context.Context) error) error
}

// Guard returns a driver that checks the lease before it sends messages, or changes a topic or its segments. Other
// calls, such as those that create streams, pass unchecked.
//
// It also checks the lease after each send and poll. A response that arrives after the lease has ended may describe
// messages that a successor's fence hides, so no client may learn of it.
func Guard(server driver.Driver, lease Lease) driver.Driver {
	return GuardTenure(server, noHandover{lease})
}

// GuardTenure is Guard for a partition that can be handed over. It also makes a handover wait for two kinds of
// requests, which must not overlap those of the next leader:
//
//   - A driver.Barrier stores and then deletes a consumer offset. If two leaders' barriers overlap, Iggy 0.9 gets two
//     deletions in a row, and panics.
//   - A request to delete segments names only their number. If it arrived after the next leader's own, it would delete
//     a segment that is still needed.
func GuardTenure(server driver.Driver, tenure Tenure) driver.Driver {
	return guard{server, tenure, server.Capabilities().Barrier != nil}
}

// noHandover is the Tenure of a Lease that is never handed over.
type noHandover struct{ Lease }

func (noHandover) During(ctx context.Context, call func(context.Context) error) error {
	return call(ctx)
}

// guard is the driver that Guard and GuardTenure return.
type guard struct {
	driver.Driver
	lease Tenure
	// pollsWrite is true if the driver may send a barrier during a poll.
	pollsWrite bool
}

// check checks the lease. Its error does not wrap the cause, so that it matches only backend.ErrUnavailable.
func (g guard) check(ctx context.Context) error {
	if err := g.lease.Current(ctx); err != nil {
		return fmt.Errorf("%w: the lease is not confirmed: %v", backend.ErrUnavailable, err)
	}
	return nil
}

// write makes a request if the lease is held.
func (g guard) write(ctx context.Context, request func() error) error {
	if err := g.check(ctx); err != nil {
		return err
	}
	return request()
}

// send is write for a request that stores messages. If the lease is not confirmed when the acknowledgement arrives, the
// messages may lie behind a successor's fence. The send then counts as unanswered.
func (g guard) send(ctx context.Context, request func() error) error {
	if err := g.write(ctx, request); err != nil {
		return err
	}
	if err := g.lease.Current(ctx); err != nil {
		return &driver.Unanswered{Cause: fmt.Errorf("the lease is not confirmed: %v", err), Settle: g.check}
	}
	return nil
}

func (g guard) Send(ctx context.Context, t driver.Topic, partition uint32, runs ...*driver.Run) (receipt driver.Receipt, err error) {
	err = g.send(ctx, func() (err error) {
		receipt, err = g.Driver.Send(ctx, t, partition, runs...)
		return err
	})
	return receipt, err
}

// exclusive is write for a request that must not overlap those of the next leader. A handover waits for it.
func (g guard) exclusive(ctx context.Context, request func(context.Context) error) error {
	return g.write(ctx, func() error {
		err := g.lease.During(ctx, request)
		if errors.Is(err, context.Canceled) && ctx.Err() == nil { // the handover has canceled it
			return cmp.Or(g.check(ctx), err)
		}
		return err
	})
}

func (g guard) Poll(ctx context.Context, t driver.Topic, partition uint32, from iggcon.PollingStrategy, count uint32) (polled driver.Polled, err error) {
	poll := func(ctx context.Context) (err error) {
		polled, err = g.Driver.Poll(ctx, t, partition, from, count)
		return err
	}
	if g.pollsWrite {
		err = g.exclusive(ctx, poll)
	} else {
		err = poll(ctx)
	}
	// An error that says that a message is unreadable also describes the log, so it needs the check too.
	if err != nil && !driver.Unreadable(err) {
		return polled, err
	}
	if err := g.check(ctx); err != nil {
		polled.Release()
		return driver.Polled{}, err
	}
	return polled, err
}

func (g guard) CreateTopic(ctx context.Context, t driver.Topic, settings driver.TopicSettings) error {
	return g.write(ctx, func() error { return g.Driver.CreateTopic(ctx, t, settings) })
}

func (g guard) UpdateTopic(ctx context.Context, t driver.Topic, r driver.Retention) error {
	return g.write(ctx, func() error { return g.Driver.UpdateTopic(ctx, t, r) })
}

func (g guard) AddPartitions(ctx context.Context, t driver.Topic, count uint32) error {
	return g.write(ctx, func() error { return g.Driver.AddPartitions(ctx, t, count) })
}

func (g guard) DeleteTopic(ctx context.Context, t driver.Topic) error {
	return g.write(ctx, func() error { return g.Driver.DeleteTopic(ctx, t) })
}

// Capabilities returns the driver's capabilities, with guards on those that change a topic: TornWrites, Segments,
// Barrier and Eraser.
func (g guard) Capabilities() driver.Capabilities {
	caps := g.Driver.Capabilities()
	if caps.TornWrites != nil {
		caps.TornWrites = guardedTornWrites{caps.TornWrites, g}
	}
	if caps.Segments != nil {
		caps.Segments = guardedSegments{caps.Segments, g}
	}
	if caps.Barrier != nil {
		caps.Barrier = guardedBarrier{caps.Barrier, g}
	}
	if caps.Eraser != nil {
		caps.Eraser = guardedEraser{caps.Eraser, g}
	}
	return caps
}

type guardedEraser struct {
	driver.Eraser
	guard guard
}

func (g guardedEraser) Erase(ctx context.Context, t driver.Topic) error {
	return g.guard.write(ctx, func() error { return g.Eraser.Erase(ctx, t) })
}

type guardedBarrier struct {
	driver.Barrier
	guard guard
}

func (g guardedBarrier) Sync(ctx context.Context, t driver.Topic, partition uint32) error {
	return g.guard.exclusive(ctx, func(ctx context.Context) error { return g.Barrier.Sync(ctx, t, partition) })
}

type guardedTornWrites struct {
	driver.TornWrites
	guard guard
}

func (g guardedTornWrites) SendOn(ctx context.Context, connection uint64, t driver.Topic, partition uint32, runs ...*driver.Run) (used uint64, err error) {
	err = g.guard.send(ctx, func() (err error) {
		used, err = g.TornWrites.SendOn(ctx, connection, t, partition, runs...)
		return err
	})
	return used, err
}

type guardedSegments struct {
	driver.Segments
	guard guard
}

// DeleteSegments ignores the cancellation by a handover, because Iggy may still execute a canceled request. If the
// request gets no response, it waits for it to be settled, for as long as the caller's own ctx allows.
func (g guardedSegments) DeleteSegments(ctx context.Context, t driver.Topic, partition, count uint32) error {
	return g.guard.exclusive(ctx, func(context.Context) error {
		err := g.Segments.DeleteSegments(ctx, t, partition, count)
		return cmp.Or(driver.Settled(ctx, err), err)
	})
}

func (g guardedSegments) Pin(ctx context.Context, t driver.Topic, partition uint32, offset uint64) error {
	return g.guard.exclusive(ctx, func(ctx context.Context) error { return g.Segments.Pin(ctx, t, partition, offset) })
}
