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

// Unfenced is the Lease of a writer that does not stamp its messages. They count whenever they arrive.
type Unfenced struct{}

// Current implements Lease.
func (Unfenced) Current(context.Context) error { return nil }

// Tenure is the Lease of one partition, which can be handed over before it runs out.
type Tenure interface {
	Lease
	// During makes a call that the handover cancels, and waits for.
	During(ctx context.Context, call func(context.Context) error) error
}

// Guard returns a driver that writes only while the lease is held. It also checks the lease
// after each send and poll, because a response that arrives later may describe void messages.
func Guard(server driver.Driver, lease Lease) driver.Driver {
	return GuardTenure(server, noHandover{lease})
}

// GuardTenure is Guard, and keeps two leaders' barriers apart, and their deletions of segments. A
// barrier stores and deletes a consumer offset, and Iggy 0.9 panics at two deletions in a row.
// Segments are deleted by count, so a late request would take one that the next leader needs.
func GuardTenure(server driver.Driver, tenure Tenure) driver.Driver {
	return guard{server, tenure, server.Capabilities().Barrier != nil}
}

type noHandover struct{ Lease }

func (noHandover) During(ctx context.Context, call func(context.Context) error) error {
	return call(ctx)
}

type guard struct {
	driver.Driver
	lease Tenure
	// pollsWrite is true if the driver may send a barrier during a poll.
	pollsWrite bool
}

// check returns an error that matches only backend.ErrUnavailable.
func (g guard) check(ctx context.Context) error {
	if err := g.lease.Current(ctx); err != nil {
		return fmt.Errorf("%w: the lease is not confirmed: %v", backend.ErrUnavailable, err)
	}
	return nil
}

func (g guard) write(ctx context.Context, request func() error) error {
	if err := g.check(ctx); err != nil {
		return err
	}
	return request()
}

// send treats an acknowledgement that arrives after the lease as no response.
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

// exclusive is write for a request that must not overlap those of the next leader.
func (g guard) exclusive(ctx context.Context, request func(context.Context) error) error {
	return g.write(ctx, func() error {
		err := g.lease.During(ctx, request)
		if errors.Is(err, context.Canceled) && ctx.Err() == nil { // by the handover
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

// Capabilities guards those that write.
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

// DeleteSegments outlasts the tenure, because a canceled request may still be executed.
func (g guardedSegments) DeleteSegments(ctx context.Context, t driver.Topic, partition, count uint32) error {
	return g.guard.exclusive(ctx, func(context.Context) error {
		err := g.Segments.DeleteSegments(ctx, t, partition, count)
		return cmp.Or(driver.Settled(ctx, err), err)
	})
}

func (g guardedSegments) Pin(ctx context.Context, t driver.Topic, partition uint32, offset uint64) error {
	return g.guard.exclusive(ctx, func(ctx context.Context) error { return g.Segments.Pin(ctx, t, partition, offset) })
}
