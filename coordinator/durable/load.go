package durable

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/internal/storage/format"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

var loadRetries = backoff.Policy{First: 500 * time.Millisecond, Max: 5 * time.Second}

// load loads all groups, retrying indefinitely. It returns false if the
// coordinator stops first, or a group was saved in a newer format than this
// version reads. After the first attempt, it sends to firstAttempt the result that
// Start should return: the error for a newer format, and nil in every other case.
func (c *Coordinator) load(firstAttempt chan<- error) bool {
	began := c.clock.Now()
	for try := 0; ; try++ {
		n, err := c.loadOnce()
		if errors.Is(err, format.ErrNewer) {
			c.giveUp(err)
			if try == 0 {
				firstAttempt <- err
			}
			return false
		}
		if err == nil {
			c.host.Run() // starts the groups' timers
			c.ready.Store(true)
			close(c.loaded)
			c.log.Info("groups are loaded", zap.Int("groups", n), zap.Duration("took", c.clock.Now().Sub(began)))
		}
		if try == 0 {
			if err != nil {
				c.log.Warn("cannot load groups yet; clients get COORDINATOR_LOAD_IN_PROGRESS", zap.Error(err))
			}
			firstAttempt <- nil
		}
		if err == nil {
			return true
		}
		loadError := err.Error()
		c.loadError.Store(&loadError)
		if !c.sleep(loadRetries.Delay(try + 1)) {
			return false
		}
	}
}

// giveUp reports a permanent load failure and asks the program to exit. No group is served
// meanwhile, so no saved state is overwritten.
func (c *Coordinator) giveUp(err error) {
	c.loadError.Store(new(err.Error()))
	c.log.Error("groups cannot be loaded", zap.Error(err))
	c.shutDown()
}

// loadOnce makes one attempt to copy the groups from the metadata store into c.host, which runs
// them in memory, and keeps as many of those without members as fit. It returns the number of groups that it has read.
func (c *Coordinator) loadOnce() (n int, err error) {
	c.host.Reset() // drops the groups of an earlier attempt
	err = c.store.EachGroup(c.ctx, func(group string, state []byte) error {
		n++
		err := c.host.Restore(group, state)
		if errors.Is(err, format.ErrNewer) {
			return fmt.Errorf("state of group %q: %w", group, err)
		}
		if err != nil {
			c.log.Error("cannot read a group's saved state; its members must rejoin, and its committed offsets are kept",
				zap.String("group", group), zap.Int("bytes", len(state)), zap.Error(err))
		}
		if len(state) == 0 && c.meter != nil {
			// A group whose offsets cannot be read only leaves memory first, which must not keep the others from loading.
			_, lastCommit, _ := c.meter.MeasureGroup(c.ctx, group)
			c.host.NoteCommit(group, lastCommit)
		}
		c.host.MakeRoom()
		return c.ctx.Err()
	})
	if err != nil {
		return n, fmt.Errorf("load groups: %w", err)
	}
	if handover, _ := c.Handover(); handover.ThisRun { // another coordinator may have run since the groups were saved
		c.host.MarkMembersUnconfirmed()
	}
	return n, nil
}

// awaitLoad waits until the groups are loaded or ctx ends. It fails immediately if another gateway
// hosts the groups.
func (c *Coordinator) awaitLoad(ctx context.Context) error {
	switch {
	case c.ready.Load():
		return nil
	case c.hostedElsewhere.Load():
		return coordinator.ErrNotCoordinator
	}
	select {
	case <-c.loaded:
		return nil
	case <-ctx.Done():
	case <-c.ctx.Done():
	}
	return errors.Join(errStopped, ctx.Err())
}
